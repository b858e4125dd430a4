/* Decodes the percent-encoding of URLs (RFC 3986). Input is decoded exactly once. */
#ifndef COORDD_API_CALL_PERCENT_H
#define COORDD_API_CALL_PERCENT_H

#include "base/arena.h"

enum percent_style {
    PERCENT_PATH, /* '+' stays a plus sign. */
    PERCENT_FORM, /* '+' is a space, as in forms and `curl --data-urlencode`. */
};

/* Decodes `raw`. If it has no escapes, the result is `raw` itself; otherwise it is stored in the arena.
 * The result may contain any byte. Returns false if a % is not followed by two hexadecimal digits. */
bool percent_decode(struct slice raw, enum percent_style style, struct arena *arena, struct slice *text);

#endif
