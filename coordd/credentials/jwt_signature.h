/* Verifies the signature of a JWT with OpenSSL. The simulator links its own definition. */
#ifndef COORDD_JWT_SIGNATURE_H
#define COORDD_JWT_SIGNATURE_H

#include "base/jwt.h"

/* The algorithm is jwk->algorithm. */
bool jwt_signature_is_valid(const struct jwk *jwk, struct slice signed_part, struct slice signature);

#endif
