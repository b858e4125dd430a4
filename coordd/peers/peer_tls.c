#include "coordd/peers/peer_tls.h"

#include "api/call/certificate.h"
#include "base/failure.h"
#include "coordd/credentials/certificates.h"
#include "coordd/process/log.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>

bool peer_tls_open(struct peer_tls *tls, const char *cert, const char *key, const char *ca, SSL_CTX *previous,
                   char *error, size_t error_size)
{
    *tls = (struct peer_tls){0};
    if (!cert || !key || !ca)
        return FAILURE(error, error_size,
                       "peer TLS needs --peer-cert, --peer-key and --peer-ca; set all three");
    const struct certificate_files files = {{"--peer-cert", cert}, {"--peer-key", key}, {"--peer-ca", ca}};
    tls->server = certificates_read(TLS1_3_VERSION, &files, previous, error, error_size);
    if (!tls->server) return false;
    tls->client = certificates_for_dialling(tls->server);
    SSL_CTX_set_verify(tls->client, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_verify(tls->server, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    tls->ends_ms = certificates_end_ms(tls->server);
    return true;
}

void peer_tls_close(struct peer_tls *tls)
{
    SSL_CTX_free(tls->client);
    SSL_CTX_free(tls->server);
    *tls = (struct peer_tls){0};
}

bool peer_tls_has_both_usages(const struct peer_tls *tls, const char *cert, char *error, size_t error_size)
{
    X509 *own = SSL_CTX_get0_certificate(tls->server);
    bool client = certificate_allows(own, X509_PURPOSE_SSL_CLIENT);
    if (client && certificate_allows(own, X509_PURPOSE_SSL_SERVER)) return true;
    return FAILURE(
        error, error_size,
        "--peer-cert %s does not allow %s; a node both opens and accepts connections, so issue it with "
        "extendedKeyUsage=serverAuth,clientAuth and keyUsage=digitalSignature",
        cert, client ? "serverAuth" : "clientAuth");
}

static bool has_name(X509 *certificate, const char *name)
{
    return name[0] && name[0] != '.' &&
           X509_check_host(certificate, name, 0,
                           X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1;
}

void peer_tls_warn(const struct peer_tls *tls, const char *name, const char *cert, const char *ca)
{
    const char *rejection = certificates_own_rejection(tls->server);
    if (!has_name(SSL_CTX_get0_certificate(tls->server), name))
        LOG(WARN, "the other nodes will reject this node's certificate",
            {"why", "its DNS names (subjectAltName) do not include the node's name"}, {"name", name},
            {"file", cert});
    if (rejection)
        LOG(WARN, "--peer-ca does not trust this node's own certificate", {"why", rejection}, {"file", cert},
            {"ca", ca}, {"do", "add the issuing CA to --peer-ca, or the intermediate CAs to --peer-cert"});
}

bool peer_tls_peer_is_server(const SSL *connection)
{
    X509 *certificate = SSL_get0_peer_certificate(connection);
    return certificate && certificate_allows(certificate, X509_PURPOSE_SSL_SERVER);
}

bool peer_tls_names(SSL *connection, const char *name)
{
    X509 *certificate = SSL_get0_peer_certificate(connection);
    return certificate && SSL_get_verify_result(connection) == X509_V_OK && has_name(certificate, name);
}

bool peer_tls_binding(SSL *connection, uint8_t binding[PEER_BINDING_SIZE])
{
    static const char label[] = "EXPORTER-Channel-Binding";
    return SSL_export_keying_material(connection, binding, PEER_BINDING_SIZE, label, sizeof label - 1, NULL,
                                      0, 0) == 1;
}

void peer_tls_reason(const SSL *connection, char *text, size_t size)
{
    long verdict = connection ? SSL_get_verify_result(connection) : X509_V_OK;
    unsigned long error = ERR_peek_last_error();
    const char *reason = error ? ERR_reason_error_string(error) : NULL;
    if (verdict != X509_V_OK)
        snprintf(text, size, "its certificate: %s", X509_verify_cert_error_string(verdict));
    else
        snprintf(text, size, "%s", reason ? reason : "");
    ERR_clear_error();
}
