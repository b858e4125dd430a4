#include "api/call/certificate.h"

#include <openssl/x509v3.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

/* The name appears in logs and policies, so an unsuitable one is rejected rather than truncated or
 * altered. */
static char *copy(const ASN1_STRING *string)
{
    unsigned char *text = NULL;
    int size = ASN1_STRING_to_UTF8(&text, string);
    bool valid = size > 0 && size <= CERTIFICATE_NAME_MAX;
    for (int i = 0; valid && i < size; i++) valid = text[i] >= ' ' && text[i] != 0x7f;
    char *name = valid ? strndup((const char *)text, (size_t)size) : NULL;
    OPENSSL_free(text);
    return name;
}

static char *alternative(const X509 *certificate)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    char *name = NULL;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *each = sk_GENERAL_NAME_value(names, i);
        if (each->type != GEN_DNS && each->type != GEN_URI) continue;
        name = copy(each->d.ia5);
        break;
    }
    GENERAL_NAMES_free(names);
    return name;
}

char *certificate_name(const X509 *certificate)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int first = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (first < 0) return alternative(certificate);
    if (X509_NAME_get_index_by_NID(subject, NID_commonName, first) >= 0) return NULL;
    return copy(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, first)));
}

uint64_t certificate_chain_end_ms(const STACK_OF(X509) * chain)
{
    uint64_t first_ms = UINT64_MAX;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        struct tm end;
        if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &end) != 1) continue;
        uint64_t end_ms = (uint64_t)timegm(&end) * 1000;
        if (end_ms < first_ms) first_ms = end_ms;
    }
    return first_ms;
}
