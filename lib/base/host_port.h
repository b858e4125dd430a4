/* Splits HOST:PORT. It rejects nothing, because the rules differ between settings: a listen address may have an
 * empty host, a peer address may name its port, and a member's address needs no port. */
#ifndef COORDD_BASE_HOST_PORT_H
#define COORDD_BASE_HOST_PORT_H

#include "base/slice.h"

enum { PORT_DIGITS_MAX = 5 };

struct host_port {
    struct slice written_host; /* with its brackets */
    struct slice host;         /* without them */
    struct slice port;         /* the text after the colon */
    uint64_t number;           /* the value of a numeric port; UINT64_MAX if it has more than 9 digits */
    bool bracketed;
    bool has_colon;      /* A colon follows the host. The port may still be empty. */
    bool is_numeric;     /* The port consists of digits. */
    bool has_valid_port; /* The port is from 0 to 65535, and has at most PORT_DIGITS_MAX digits. */
    bool is_unambiguous; /* As in a URL, brackets enclose the whole host, and a host with a colon has them. */
};

/* A host in brackets ends with them, and any other host ends at the last colon. The slices point into `text`. */
struct host_port host_port_parse(struct slice text);
/* Whether the written host of a listen address is one of the usual spellings of "all addresses". */
bool host_is_wildcard(struct slice written_host);

#endif
