// links: api
/* The name that is extracted from a client's certificate. */
#include "api/call/certificate.h"
#include "tests/unit/cmocka_all.h"

#include <openssl/x509v3.h>

/* `common` is a NULL-terminated list of CNs. `alternative` is an alternative name of that type, or NULL. */
static void is_called(const char *const *common, int type, const char *alternative, const char *expected)
{
    X509 *x509 = X509_new();
    X509_set_version(x509, 2);
    for (; *common; common++)
        assert_true(X509_NAME_add_entry_by_txt(X509_get_subject_name(x509), "CN", type,
                                               (const unsigned char *)*common, -1, -1, 0));
    if (alternative) {
        X509V3_CTX context;
        X509V3_set_ctx(&context, x509, x509, NULL, NULL, 0);
        X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, NID_subject_alt_name, alternative);
        assert_true(extension && X509_add_ext(x509, extension, -1));
        X509_EXTENSION_free(extension);
    }
    char *name = certificate_name(x509);
    if (expected)
        assert_string_equal(name, expected);
    else
        assert_null(name);
    free(name);
    X509_free(x509);
}

#define COMMON(...) ((const char *const[]){__VA_ARGS__, NULL})
static const char *const none[] = {NULL};

static void the_common_name_comes_first(void **state)
{
    (void)state;
    is_called(COMMON("alice"), MBSTRING_ASC, "DNS:bob.example", "alice");
    is_called(COMMON("J\u00fcrgen"), MBSTRING_UTF8, NULL, "J\u00fcrgen");
    is_called(COMMON("J\xfcrgen"), V_ASN1_T61STRING, NULL, "J\u00fcrgen");
}

static void else_the_first_host_or_uri(void **state)
{
    (void)state;
    is_called(none, 0, "email:a@b.example,URI:spiffe://example/ci,DNS:b.example", "spiffe://example/ci");
    is_called(none, 0, "IP:10.0.0.1,DNS:b.example,URI:spiffe://example/ci", "b.example");
}

static void others_have_none(void **state)
{
    (void)state;
    is_called(none, 0, NULL, NULL);
    is_called(none, 0, "email:a@b.example,IP:10.0.0.1", NULL);
    is_called(COMMON("alice", "root"), MBSTRING_ASC, "DNS:b.example", NULL);
    is_called(COMMON("a\nb"), V_ASN1_UTF8STRING, "DNS:b.example", NULL);
    is_called(COMMON("a\x7f"), V_ASN1_UTF8STRING, NULL, NULL);
}

static void nothing_is_cut(void **state)
{
    (void)state;
    char text[CERTIFICATE_NAME_MAX + 2] = "";
    memset(text, 'a', CERTIFICATE_NAME_MAX);
    is_called(COMMON(text), V_ASN1_UTF8STRING, NULL, text);
    text[CERTIFICATE_NAME_MAX] = 'a';
    is_called(COMMON(text), V_ASN1_UTF8STRING, NULL, NULL);
    X509 *x509 = X509_new();
    X509_NAME_add_entry_by_txt(X509_get_subject_name(x509), "CN", V_ASN1_UTF8STRING,
                               (const unsigned char *)"root\0.example", 13, -1, 0);
    assert_null(certificate_name(x509));
    X509_free(x509);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_common_name_comes_first),
        cmocka_unit_test(else_the_first_host_or_uri),
        cmocka_unit_test(others_have_none),
        cmocka_unit_test(nothing_is_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
