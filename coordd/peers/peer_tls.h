/* Mutual TLS 1.3 between nodes. Each node presents a certificate that the configured CA has issued and
 * whose DNS names include the node's name. The name is used because the node's ID is a random number
 * chosen at its first start, which no certificate can contain. */
#ifndef COORDD_PEER_TLS_H
#define COORDD_PEER_TLS_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { PEER_BINDING_SIZE = 32 };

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
/* Returns true if the other side's certificate is valid and has exactly `name` among its DNS names. The
 * common name and wildcards do not count. */
bool peer_tls_names(SSL *connection, const char *name);

/* Exports a value that only the two ends of this connection share (tls-exporter, RFC 9266). */
bool peer_tls_binding(SSL *connection, uint8_t binding[PEER_BINDING_SIZE]);

/* Writes OpenSSL's reason for a failed handshake or an aborted connection to `text`, or "" if there is
 * none. */
void peer_tls_reason(const SSL *connection, char *text, size_t size);

#endif
