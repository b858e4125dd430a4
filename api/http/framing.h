/* A strict check of chunked request bodies (RFC 9112, section 7.1).
 *
 * h2o 2.2 accepts bare line feeds and arbitrary text after a chunk size. A proxy may read such a body
 * differently and so let a second request slip past it. h2o decodes chunks in place, and the system's library
 * cannot be patched, so this scanner reads each connection's bytes before h2o does. It reads request heads
 * only far enough to find their bodies; h2o and origin_check.c reject malformed heads and close the
 * connection. */
#ifndef COORDD_API_HTTP_FRAMING_H
#define COORDD_API_HTTP_FRAMING_H

#include "base/slice.h"

enum framing_state {
    FRAMING_BEFORE_REQUEST,
    FRAMING_HEADER_NAME,
    FRAMING_CONTENT_LENGTH,
    FRAMING_REST_OF_LINE,
    FRAMING_BODY,
    FRAMING_SIZE_START,
    FRAMING_SIZE,
    FRAMING_BEFORE_EXTENSION,
    FRAMING_NAME_START,
    FRAMING_NAME,
    FRAMING_AFTER_NAME,
    FRAMING_VALUE_START,
    FRAMING_VALUE,
    FRAMING_QUOTED,
    FRAMING_ESCAPED,
    FRAMING_DATA,
    FRAMING_AFTER_DATA,
    FRAMING_TRAILER_START,
    FRAMING_TRAILER_NAME,
    FRAMING_TRAILER_VALUE,
    FRAMING_LINE_FEED,
    FRAMING_END,
    FRAMING_MALFORMED,
};

/* The zero value is the state of a new connection. */
struct framing {
    enum framing_state state;
    enum framing_state after_line; /* The state that follows FRAMING_LINE_FEED. */
    uint64_t requests;             /* The number of requests that have arrived completely. */
    uint64_t remaining;            /* The bytes still to come of the body or of the current chunk. */
    bool chunked;
    uint8_t name_size;
    char name[sizeof "transfer-encoding"]; /* The start of the current header's name, in lower case. */
};

/* Scans the next bytes of the connection. The result does not depend on how the bytes are split. */
void framing_scan(struct framing *framing, struct slice bytes);

/* Returns true if the request with this index, counted from 0, has a malformed chunked body. */
bool framing_is_malformed(const struct framing *framing, uint64_t request);

#endif
