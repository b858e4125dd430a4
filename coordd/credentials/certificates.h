/* Builds the TLS contexts of the client port and the peer port from a certificate, a key and a CA file. */
#ifndef COORDD_CERTIFICATES_H
#define COORDD_CERTIFICATES_H

#include "coordd/credentials/certificate_file.h"

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>

struct certificate_files {
    struct certificate_file cert, key;
    struct certificate_file ca; /* the CAs that issue the other side's certificates; optional */
};

/* Returns a server context for TLS `version` or later, without session resumption, or NULL with one line for
 * the operator in `error`. The certificate chain may be in any order. Every certificate in the CA file is a
 * trust anchor, even an intermediate CA. `previous` is the context that a reload would replace, or NULL; an
 * expired certificate never replaces one that has not expired. */
SSL_CTX *certificates_read(int version, const struct certificate_files *files, SSL_CTX *previous, char *error,
                           size_t error_size);
/* Returns a context with only the certificate, its sorted chain and its key, from the contents of the files
 * (certificate_file_load), or NULL with one line in `error`. */
SSL_CTX *certificates_parse_own(const struct certificate_files *files, BUF_MEM *cert, BUF_MEM *key,
                                char *error, size_t error_size);
/* Returns a client context with the same certificate, key and CAs. */
SSL_CTX *certificates_for_dialling(SSL_CTX *server);

/* Whether the certificate may be used for a purpose: X509_PURPOSE_SSL_CLIENT or X509_PURPOSE_SSL_SERVER. */
bool certificate_allows(X509 *certificate, int purpose);
/* Returns why the CAs of the context reject its own certificate, or NULL if they accept it. */
const char *certificates_own_rejection(SSL_CTX *context);
/* Whether `context` trusts certificates that a CA of `other` issues: it has the same CA, or a CA above it. */
bool certificates_trust_ca_of(SSL_CTX *context, SSL_CTX *other);

/* The earliest expiry of the context's certificate and its issuers, in ms since 1970. */
uint64_t certificates_end_ms(SSL_CTX *context);
/* Logs that the certificate has expired or expires within 30 days. `peer` names who sees it, such as
 * "clients". */
void certificates_warn(const char *peer, const char *file, uint64_t ends_ms);

#endif
