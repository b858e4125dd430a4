#include "coordd/credentials/api_tls.h"

#include "api/call/certificate.h"
#include "coordd/credentials/certificates.h"
#include "coordd/credentials/separate_cas.h"
#include "coordd/process/clock.h"
#include "coordd/credentials/file_watch.h"
#include "coordd/process/log.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

enum { DAY_MS = 24 * 3600 * 1000 };

static struct {
    struct certificate_files files;
    struct file_watch watch;
    bool requires_certificate;
    struct api_tls current;
    uint64_t warned_ms;
} state;

/* The ALPN callback. `offered` lists the client's protocols, each prefixed with its length. The handshake
 * fails unless one of the front end's protocols is among them. */
static int choose_protocol(SSL *tls, const unsigned char **chosen, unsigned char *size,
                           const unsigned char *offered, unsigned offered_size, void *context)
{
    const char *known = api_alpn(tls);
    (void)context;
    if (!known) return SSL_TLSEXT_ERR_NOACK;
    unsigned char *found = NULL;
    if (SSL_select_next_proto(&found, size, (const unsigned char *)known, (unsigned)strlen(known), offered,
                              offered_size) != OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    *chosen = found;
    return SSL_TLSEXT_ERR_OK;
}

/* Rejects a client certificate that has no name, because the name is what identifies the client. */
static int verify_client(int preverified, X509_STORE_CTX *check)
{
    if (!preverified || X509_STORE_CTX_get_error_depth(check) > 0) return preverified;
    char *name = certificate_name(X509_STORE_CTX_get0_cert(check));
    if (!name) X509_STORE_CTX_set_error(check, X509_V_ERR_APPLICATION_VERIFICATION);
    free(name);
    return name != NULL;
}

/* The handshake lists the accepted CAs, so that a client with several certificates can choose the right one.
 */
static void request_client_certificates(SSL_CTX *context)
{
    int required = state.requires_certificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | required, verify_client);
    STACK_OF(X509) *cas = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_num(cas); i++) SSL_CTX_add_client_CA(context, sk_X509_value(cas, i));
    sk_X509_pop_free(cas, X509_free);
    ERR_clear_error();
}

/* Reads the files and replaces state.current, or returns false with one line for the operator in `error`. */
static bool read_files(char *error, size_t error_size)
{
    file_watch_reset(&state.watch);
    SSL_CTX *context =
        certificates_read(TLS1_2_VERSION, &state.files, state.current.context, error, error_size);
    if (!context) return false;
    if (!separate_cas_admit(CA_OF_CLIENTS, context, error, error_size)) {
        SSL_CTX_free(context);
        return false;
    }
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    /* Makes SSL_read return after each TLS record that carries no application data, instead of reading on. */
    SSL_CTX_clear_mode(context, SSL_MODE_AUTO_RETRY);
    SSL_CTX_set_alpn_select_cb(context, choose_protocol, NULL);
    if (state.files.ca.path) request_client_certificates(context);
    if (!certificate_allows(SSL_CTX_get0_certificate(context), X509_PURPOSE_SSL_SERVER))
        LOG(WARN, "clients will reject this node's certificate: its key usage does not allow serverAuth",
            {"file", state.files.cert.path});
    SSL_CTX_free(state.current.context);
    state.current = (struct api_tls){context, certificates_end_ms(context)};
    state.warned_ms = 0;
    return true;
}

bool api_tls_open(const struct config *config, char *error, size_t error_size)
{
    const char *cert = config->tls_cert, *key = config->tls_key, *ca = config->tls_client_ca;
    if (!cert) return true;
    state.files =
        (struct certificate_files){{"--tls-cert", cert}, {"--tls-key", key}, {"--tls-client-ca", ca}};
    state.watch = (struct file_watch){.paths = {cert, key, ca}};
    state.requires_certificate = strcmp(config->tls_client_auth, "required") == 0;
    return read_files(error, error_size);
}

void api_tls_close(void)
{
    separate_cas_admit(CA_OF_CLIENTS, NULL, NULL, 0);
    SSL_CTX_free(state.current.context);
    state.current = (struct api_tls){0};
}

struct api_tls api_tls_current(void)
{
    return state.current;
}

const char *api_tls_error(void)
{
    return state.watch.error;
}

bool api_tls_reload(struct api *api)
{
    char error[1024];
    if (!state.current.context) return true;
    if (!read_files(error, sizeof error)) {
        snprintf(state.watch.error, sizeof state.watch.error, "%s", error);
        LOG(ERROR, "reloading the certificate for clients failed: keeping the previous one", {"why", error});
        return false;
    }
    api_secure(api, state.current);
    return true;
}

/* Logs failed TLS handshakes, and clients that use TLS on a plaintext port or plaintext on a TLS port.
 * Logs at most once a minute. */
static void log_tls_errors(struct api *api, uint64_t now_ms)
{
    enum { LOG_INTERVAL_MS = 60 * 1000 };
    static struct api_tls_trouble logged;
    static uint64_t logged_ms;
    struct api_tls_trouble now = api_tls_trouble(api);
    uint64_t failed = now.failed - logged.failed, tls = now.wrong_tls - logged.wrong_tls,
             plain = now.wrong_plain - logged.wrong_plain;
    if (!(failed || tls || plain) || (logged_ms && now_ms < logged_ms + LOG_INTERVAL_MS)) return;
    if (failed)
        LOG(WARN, "TLS handshakes with clients failed", {"times", log_number(failed)}, {"last", now.why},
            {"do", "check that the clients have the CA, use a name in the node's certificate, and have valid "
                   "certificates"});
    if (tls)
        LOG(WARN, "clients sent TLS to a plaintext address: use http:// in the clients, or set --tls-cert",
            {"times", log_number(tls)});
    if (plain)
        LOG(WARN, "clients sent plain HTTP to a TLS address: use https:// in the clients",
            {"times", log_number(plain)});
    logged = now;
    logged_ms = now_ms;
}

void api_tls_tick(struct api *api)
{
    uint64_t now_ms = boottime_ms();
    log_tls_errors(api, now_ms);
    if (!state.current.context) return;
    if (file_watch_poll(&state.watch) && api_tls_reload(api))
        LOG(INFO, "reloaded the certificate for clients because its files changed",
            {"file", state.files.cert.path});
    if (!state.warned_ms || now_ms >= state.warned_ms + DAY_MS) {
        state.warned_ms = now_ms;
        certificates_warn("clients", state.files.cert.path, state.current.ends_ms);
    }
}
