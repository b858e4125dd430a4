/* Tests whether a user's service responds. A probe sends none of the cluster's credentials and uses no proxy.
 * It blocks without a time limit, so it runs in a process that the caller can kill. */
#ifndef COORDD_CLI_PROBE_H
#define COORDD_CLI_PROBE_H

#include "base/slice.h"

struct http_probe {
    const char *url;
    const char *headers;      /* lines of NAME: VALUE, or NULL */
    const char *tls_name;     /* replaces the URL's host in everything but the connection; may be NULL */
    bool reports_body;        /* The error includes the start of the body, which may be any bytes. */
    uint64_t follow_until_ms; /* the boot_ms time at which a redirect passes without a final response */
};

/* Passes if a GET returns a status from 200 to 399, unless redirects on the same host end in a 5xx status. */
bool probe_http(const struct http_probe *probe, char *error, size_t error_size);
/* Passes if HOST:PORT accepts a connection. */
bool probe_tcp(const char *address, char *error, size_t error_size);

#endif
