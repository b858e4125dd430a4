#include "coordd/credentials/certificates.h"

#include "base/check.h"
#include "base/failure.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"

#include <openssl/buffer.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <time.h>

enum { DAY_MS = 24 * 3600 * 1000, WARNING_DAYS = 30 };

static const char no_context[] = "OpenSSL cannot set up TLS; check its configuration file (OPENSSL_CONF)";

/* --- reading --- */

/* OpenSSL 3 rejects a certificate already in the second of its notAfter. */
static bool has_expired(const X509 *certificate)
{
    return ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), time(NULL) + 1) == -1;
}

static bool is_not_valid_yet(const X509 *certificate)
{
    return ASN1_TIME_cmp_time_t(X509_get0_notBefore(certificate), time(NULL)) == 1;
}

/* Removes the certificate for `key` from the stack and returns it, or NULL. A file can have several
 * certificates for one key if a renewed one was appended, so one that is currently valid is preferred. */
static X509 *take_certificate_of(STACK_OF(X509) * certificates, const EVP_PKEY *key)
{
    int first = -1;
    for (int i = 0; i < sk_X509_num(certificates); i++) {
        X509 *each = sk_X509_value(certificates, i);
        if (X509_check_private_key(each, key) != 1) continue;
        if (!has_expired(each) && !is_not_valid_yet(each)) return sk_X509_delete(certificates, i);
        if (first < 0) first = i;
    }
    return first < 0 ? NULL : sk_X509_delete(certificates, first);
}

static X509 *take_issuer(STACK_OF(X509) * certificates, X509 *subject)
{
    for (int i = 0; i < sk_X509_num(certificates); i++)
        if (X509_check_issued(sk_X509_value(certificates, i), subject) == X509_V_OK)
            return sk_X509_delete(certificates, i);
    return NULL;
}

/* Some TLS clients require each certificate to be followed by its issuer. Unrelated certificates are sent
 * last. */
static bool add_chain(SSL_CTX *context, X509 *subject, STACK_OF(X509) * others)
{
    while (sk_X509_num(others) > 0) {
        X509 *issuer = take_issuer(others, subject);
        subject = issuer ? issuer : sk_X509_shift(others);
        if (SSL_CTX_add0_chain_cert(context, subject) == 1) continue;
        X509_free(subject);
        return false;
    }
    return true;
}

static bool use_certificates(SSL_CTX *context, const struct certificate_files *files,
                             STACK_OF(X509) * certificates, EVP_PKEY *key, char *error, size_t error_size)
{
    X509 *own = take_certificate_of(certificates, key);
    if (!own)
        return FAILURE(error, error_size, "%s %s does not match any certificate in %s %s", files->key.option,
                       files->key.path, files->cert.option, files->cert.path);
    bool used = SSL_CTX_use_certificate(context, own) == 1 && SSL_CTX_use_PrivateKey(context, key) == 1 &&
                add_chain(context, own, certificates);
    if (!used) {
        const char *reason = ERR_reason_error_string(ERR_peek_last_error());
        snprintf(
            error, error_size,
            "%s %s has a key or signature that is too weak or of an unsupported type (OpenSSL reports: %s)",
            files->cert.option, files->cert.path, reason ? reason : "no reason");
    }
    X509_free(own);
    return used;
}

static bool parse_own(SSL_CTX *context, const struct certificate_files *files, BUF_MEM *cert_content,
                      BUF_MEM *key_content, char *error, size_t error_size)
{
    STACK_OF(X509) *certificates = certificate_file_parse(files->cert, cert_content, error, error_size);
    EVP_PKEY *key =
        certificates ? certificate_file_parse_key(files->key, key_content, error, error_size) : NULL;
    bool good = key && use_certificates(context, files, certificates, key, error, error_size);
    EVP_PKEY_free(key);
    sk_X509_pop_free(certificates, X509_free);
    return good;
}

static bool read_own(SSL_CTX *context, const struct certificate_files *files, char *error, size_t error_size)
{
    BUF_MEM *cert = certificate_file_load(files->cert, error, error_size);
    BUF_MEM *key = cert ? certificate_file_load(files->key, error, error_size) : NULL;
    bool good = key && parse_own(context, files, cert, key, error, error_size);
    BUF_MEM_free(cert);
    BUF_MEM_free(key);
    return good;
}

static bool read_cas(SSL_CTX *context, struct certificate_file file, char *error, size_t error_size)
{
    BUF_MEM *content = certificate_file_load(file, error, error_size);
    STACK_OF(X509) *cas = content ? certificate_file_parse(file, content, error, error_size) : NULL;
    BUF_MEM_free(content);
    if (!cas) return false;
    for (int i = 0; i < sk_X509_num(cas); i++)
        CHECK(X509_STORE_add_cert(SSL_CTX_get_cert_store(context), sk_X509_value(cas, i)));
    sk_X509_pop_free(cas, X509_free);
    return true;
}

static SSL_CTX *new_context(const SSL_METHOD *method, int version)
{
    SSL_CTX *context = SSL_CTX_new(method);
    if (!context) return NULL;
    SSL_CTX_set_min_proto_version(context, version);
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    /* Without this flag, OpenSSL accepts only chains that end at a self-signed root. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    return context;
}

/* A certificate that is not valid yet is accepted, because the CA's clock may be only a few seconds ahead,
 * and nothing would load the file again. */
static bool check_dates(SSL_CTX *context, SSL_CTX *previous, struct certificate_file file, char *error,
                        size_t error_size)
{
    const X509 *own = SSL_CTX_get0_certificate(context);
    if (previous && has_expired(own) && !has_expired(SSL_CTX_get0_certificate(previous)))
        return FAILURE(error, error_size, "%s %s has expired", file.option, file.path);
    if (is_not_valid_yet(own))
        LOG(WARN, "the certificate is not valid yet", {"file", file.path},
            {"do", "check its start date and the clocks; TLS handshakes fail until that date"});
    return true;
}

SSL_CTX *certificates_read(int version, const struct certificate_files *files, SSL_CTX *previous, char *error,
                           size_t error_size)
{
    SSL_CTX *context = new_context(TLS_server_method(), version);
    if (!context) {
        snprintf(error, error_size, "%s", no_context);
        ERR_clear_error();
        return NULL;
    }
    bool good = read_own(context, files, error, error_size) &&
                (!files->ca.path || read_cas(context, files->ca, error, error_size)) &&
                check_dates(context, previous, files->cert, error, error_size);
    ERR_clear_error();
    if (good) return context;
    SSL_CTX_free(context);
    return NULL;
}

SSL_CTX *certificates_parse_own(const struct certificate_files *files, BUF_MEM *cert, BUF_MEM *key,
                                char *error, size_t error_size)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (!context) snprintf(error, error_size, "%s", no_context);
    bool good = context && parse_own(context, files, cert, key, error, error_size);
    ERR_clear_error();
    if (good) return context;
    SSL_CTX_free(context);
    return NULL;
}

SSL_CTX *certificates_for_dialling(SSL_CTX *server)
{
    STACK_OF(X509) *chain = NULL;
    SSL_CTX *client = new_context(TLS_client_method(), (int)SSL_CTX_get_min_proto_version(server));
    SSL_CTX_get0_chain_certs(server, &chain);
    CHECK(client && SSL_CTX_use_cert_and_key(client, SSL_CTX_get0_certificate(server),
                                             SSL_CTX_get0_privatekey(server), chain, 1) == 1);
    SSL_CTX_set1_cert_store(client, SSL_CTX_get_cert_store(server));
    return client;
}

/* --- checks --- */

bool certificate_allows(X509 *certificate, int purpose)
{
    return X509_check_purpose(certificate, purpose, 0) == 1;
}

/* Returns X509_V_OK or the reason for the rejection. Dates are ignored, because expiry has its own warning.
 */
static int verify(SSL_CTX *context, X509 *certificate, STACK_OF(X509) * intermediates)
{
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    CHECK(check && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context), certificate, intermediates));
    X509_STORE_CTX_set_flags(check, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_NO_CHECK_TIME);
    int verdict = X509_verify_cert(check) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check);
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return verdict;
}

const char *certificates_own_rejection(SSL_CTX *context)
{
    STACK_OF(X509) *intermediates = NULL;
    SSL_CTX_get0_chain_certs(context, &intermediates);
    int verdict = verify(context, SSL_CTX_get0_certificate(context), intermediates);
    return verdict == X509_V_OK ? NULL : X509_verify_cert_error_string(verdict);
}

/* A CA that was renewed or cross-signed has several certificates with the same key. */
static bool has_key_of(STACK_OF(X509) * cas, const X509 *other)
{
    const EVP_PKEY *wanted = X509_get0_pubkey(other);
    for (int i = 0; wanted && i < sk_X509_num(cas); i++) {
        const EVP_PKEY *key = X509_get0_pubkey(sk_X509_value(cas, i));
        if (key && EVP_PKEY_eq(key, wanted) == 1) return true;
    }
    return false;
}

static void add_own_intermediates(STACK_OF(X509) * certificates, SSL_CTX *context)
{
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(context, &chain);
    CHECK(X509_add_certs(certificates, chain, X509_ADD_FLAG_UP_REF));
}

/* The intermediates that link a CA of `other` to a CA of `context` need not be in either CA file, because
 * the holder of a certificate sends them. The chains of the node's own certificates may contain them, so
 * those are searched too. */
bool certificates_trust_ca_of(SSL_CTX *context, SSL_CTX *other)
{
    STACK_OF(X509) *ours = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    STACK_OF(X509) *theirs = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(other));
    CHECK(ours && theirs);
    int their_count = sk_X509_num(theirs);
    add_own_intermediates(theirs, context);
    add_own_intermediates(theirs, other);
    bool trusted = false;
    for (int i = 0; !trusted && i < their_count; i++) {
        X509 *ca = sk_X509_value(theirs, i);
        trusted = has_key_of(ours, ca) || verify(context, ca, theirs) == X509_V_OK;
    }
    sk_X509_pop_free(ours, X509_free);
    sk_X509_pop_free(theirs, X509_free);
    ERR_clear_error();
    return trusted;
}

/* --- expiry --- */

static uint64_t expiry_ms(const X509 *certificate)
{
    struct tm end;
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1) return UINT64_MAX;
    time_t seconds = timegm(&end);
    return seconds > 0 ? (uint64_t)seconds * 1000 : 1;
}

uint64_t certificates_end_ms(SSL_CTX *context)
{
    X509 *own = SSL_CTX_get0_certificate(context);
    STACK_OF(X509) *intermediates = NULL;
    X509_STORE_CTX *search = X509_STORE_CTX_new();
    uint64_t earliest_ms = expiry_ms(own);
    SSL_CTX_get0_chain_certs(context, &intermediates);
    if (search && X509_STORE_CTX_init(search, SSL_CTX_get_cert_store(context), own, intermediates) == 1) {
        X509_verify_cert(search); /* This call only builds the chain of issuers, so its result is ignored. */
        STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(search);
        for (int i = 0; i < sk_X509_num(chain); i++) {
            uint64_t end_ms = expiry_ms(sk_X509_value(chain, i));
            if (end_ms < earliest_ms) earliest_ms = end_ms;
        }
    }
    X509_STORE_CTX_free(search);
    ERR_clear_error();
    return earliest_ms;
}

void certificates_warn(const char *peer, const char *file, uint64_t end_ms)
{
    uint64_t time_ms = wallclock_ms();
    char fact[160];
    if (end_ms <= time_ms) {
        snprintf(fact, sizeof fact, "the certificate for %s, or its CA, has expired: TLS handshakes fail",
                 peer);
        LOG(ERROR, fact, {"file", file}, {"do", "replace the files; the node reloads them"});
    } else if (end_ms - time_ms < (uint64_t)WARNING_DAYS * DAY_MS) {
        snprintf(fact, sizeof fact, "the certificate for %s, or its CA, expires soon", peer);
        LOG(WARN, fact, {"days", log_number((end_ms - time_ms) / DAY_MS)}, {"file", file},
            {"do", "replace the files; the node reloads them"});
    }
}
