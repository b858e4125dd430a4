/* What a client's certificate calls it. */
#ifndef COORDD_API_CALL_CERTIFICATE_H
#define COORDD_API_CALL_CERTIFICATE_H

#include <openssl/x509.h>

enum { CERTIFICATE_NAME_MAX = 255 };

/* The common name (CN) of the subject; without one, the first DNS name or URI among its alternative names.
 * NULL: it has none, more than one CN, or one that is no text of 1 to 255 bytes without control characters.
 * To be freed. */
char *certificate_name(const X509 *certificate);

#endif
