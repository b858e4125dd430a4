/* Extracts a client's name and expiry from its TLS certificate. */
#ifndef COORDD_API_CALL_CERTIFICATE_H
#define COORDD_API_CALL_CERTIFICATE_H

#include <openssl/x509.h>
#include <stdint.h>

enum { CERTIFICATE_NAME_MAX = 255 };

/* Returns the subject's common name (CN) or, if there is none, the first DNS name or URI among the
 * alternative names. Returns NULL if there is no name, more than one CN, or a name that is not 1 to 255
 * bytes of text without control characters. The caller frees the result. */
char *certificate_name(const X509 *certificate);
/* Returns when the first certificate of the chain expires, in Unix time. */
uint64_t certificate_chain_end_ms(const STACK_OF(X509) * chain);

#endif
