/* The connection of OpenSSL behind a socket of h2o, which has no accessor for it. */
#ifndef COORDD_API_HTTP_H2O_TLS_H
#define COORDD_API_HTTP_H2O_TLS_H

#include <h2o.h>
#include <openssl/ssl.h>

/* The head of h2o's own structure, frozen in Debian's 2.2.5. */
struct h2o_tls_head {
    SSL_CTX *context;
    SSL *connection;
};

/* NULL: the socket is a plain one. */
static inline SSL *h2o_tls(const h2o_socket_t *socket)
{
    const struct h2o_tls_head *head = (const void *)socket->ssl;
    return head ? head->connection : NULL;
}

#endif
