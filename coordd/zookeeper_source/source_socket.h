/* A blocking connection to a ZooKeeper server. The caller must ignore SIGPIPE. */
#ifndef COORDD_ZOOKEEPER_SOURCE_SOURCE_SOCKET_H
#define COORDD_ZOOKEEPER_SOURCE_SOURCE_SOCKET_H

#include "coordd/cli/address.h"
#include "coordd/credentials/certificates.h"

enum { SOURCE_TIMEOUT_S = 40 };

/* Both return NULL with the cause in `error`. Without a CA file, the system's CAs verify the server. */
SSL_CTX *source_tls(const struct certificate_files *files, char *error, size_t error_size);
/* The connection is buffered. `tls` may be NULL. Close it with BIO_free_all. */
BIO *source_dial(const struct address *address, SSL_CTX *tls, char *error, size_t error_size);
/* Returns why the last read or write has failed. */
const char *source_socket_failure(BIO *connection);

#endif
