/* TLS 1.3 between nodes: each shows a certificate that the given authority signed, and whose DNS names hold
 * the node's name (its id is a random number made at its first start, which no certificate can know). */
#ifndef COORDD_PEER_TLS_H
#define COORDD_PEER_TLS_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct peer_tls {
    SSL_CTX *client, *server;
    uint64_t ends_ms; /* the earliest expiry in the certificate chain, in ms since 1970 */
};

/* Returns false with one line for the operator in `error`. For `previous`, see certificates_read. */
bool peer_tls_open(struct peer_tls *tls, const char *cert, const char *key, const char *ca, SSL_CTX *previous,
                   char *error, size_t error_size);
void peer_tls_close(struct peer_tls *tls);
/* A node dials and accepts, so its certificate needs both clientAuth and serverAuth. Returns false with one
 * line for the operator in `error`. */
bool peer_tls_has_both_usages(const struct peer_tls *tls, const char *cert, char *error, size_t error_size);
/* Logs a warning if the certificate lacks the node's name or was not issued by one of the CAs. */
void peer_tls_warn(const struct peer_tls *tls, const char *name, const char *cert, const char *ca);

/* Whether the other side's certificate allows serverAuth. */
bool peer_tls_peer_is_server(const SSL *connection);
/* The name that the other side's certificate would have on the client port, or NULL. The caller frees it. */
char *peer_tls_client_name(const SSL *connection);
/* The certificate that came over this connection has the node's name, whole, among its DNS names: no common
 * name, no wildcard. */
bool peer_tls_names(SSL *connection, const char *name);

/* Why the handshake failed, or the other side broke off: as OpenSSL puts it; "" it does not say. */
void peer_tls_reason(const SSL *connection, char *text, size_t size);

#endif
