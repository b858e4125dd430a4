/* Without a cluster secret, a certificate alone admits a node, so no client's certificate may pass the peer port. A
 * process has one set of CAs for each side, which only its main thread uses. */
#ifndef COORDD_CREDENTIALS_SEPARATE_CAS_H
#define COORDD_CREDENTIALS_SEPARATE_CAS_H

#include <openssl/ssl.h>
#include <stdbool.h>

enum ca_side { CA_OF_CLIENTS, CA_OF_NODES };

/* Remembers the context of one side, or forgets it for NULL. If its CAs overlap with those of the other side, it keeps
 * the previous context, and returns false with one line for the operator in `error`. */
bool separate_cas_admit(enum ca_side side, SSL_CTX *context, char *error, size_t error_size);

#endif
