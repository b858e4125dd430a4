/* Finds the OpenSSL connection of an h2o socket, for which h2o has no accessor. */
#ifndef COORDD_API_HTTP_H2O_TLS_H
#define COORDD_API_HTTP_H2O_TLS_H

#include <h2o.h>
#include <openssl/ssl.h>

/* The first members of h2o's private struct, as they are in Debian's 2.2.5. */
struct h2o_tls_head {
    SSL_CTX *context;
    SSL *connection;
};

/* Returns NULL if the socket does not use TLS. */
static inline SSL *h2o_tls(const h2o_socket_t *socket)
{
    const struct h2o_tls_head *head = (const void *)socket->ssl;
    return head ? head->connection : NULL;
}

#endif
