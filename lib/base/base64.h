/* Base64 with the standard alphabet and padding (RFC 4648, section 4). */
#ifndef COORDD_BASE_BASE64_H
#define COORDD_BASE_BASE64_H

#include "base/buffer.h"

void base64_encode(struct slice bytes, struct buffer *out);
/* Accepts only the canonical encoding. Returns false for invalid characters, missing padding, or nonzero
 * trailing bits. */
bool base64_decode(struct slice text, struct buffer *out);

#endif
