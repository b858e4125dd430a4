/* Validates the addresses and names that operators write in the configuration. */
#ifndef COORDD_CONFIG_CHECK_H
#define COORDD_CONFIG_CHECK_H

#include "base/buffer.h"

/* Checks that every numeric port in `addresses` is between `min_port` and 65535. `addresses` is HOST:PORT
 * or a list of the form NAME=HOST:PORT,... On failure, returns false with a phrase in `why` that says what
 * to write. Other mistakes are detected when the addresses are used. */
bool check_ports(const char *addresses, uint64_t min_port, char *why, size_t why_size);

/* Returns true if any of the comma-separated listen addresses may be reachable from another machine. */
bool check_open(const char *listens);

/* Normalizes a comma-separated list of allowed Host header values, or "*". `normalized` receives the hosts
 * without scheme, port, path and quotes, each preceded by a comma. `warning` receives a description of the
 * entries that had to be corrected or can never match a Host header. */
void check_hosts(const char *hosts, struct buffer *normalized, struct buffer *warning);

/* Returns true if `variable` (NAME=VALUE) is one that Kubernetes or Docker injects into a container for a
 * service called coordd or coordd-SOMETHING. Examples are COORDD_SERVICE_HOST, COORDD_SERVICE_PORT_HTTP,
 * COORDD_PORT=tcp://10.0.0.1:7400 and COORDD_PORT_7400_TCP_ADDR. */
bool check_service(const char *variable, size_t name_size);

/* Returns the edit distance between two names. Case is ignored, and '-' is the same as '_'. */
size_t check_distance(const char *a, const char *b);

#endif
