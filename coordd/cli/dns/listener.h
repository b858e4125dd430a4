/* Receives DNS queries over UDP and TCP (RFC 7766), and sends the responses. It never blocks on a client. */
#ifndef COORDD_CLI_DNS_LISTENER_H
#define COORDD_CLI_DNS_LISTENER_H

#include "coordd/cli/dns/responder.h"

#include <poll.h>

enum { DNS_CONNECTIONS_MAX = 256, DNS_LISTENER_FDS = 2 + DNS_CONNECTIONS_MAX };

struct dns_listener;

/* Listens on HOST:PORT, or on all addresses for :PORT. Returns NULL on failure, with the cause in `error`. */
struct dns_listener *dns_listener_open(const char *address, struct dns_responder *responder, char *error,
                                       size_t error_size);
/* Fills in up to DNS_LISTENER_FDS descriptors to poll, and returns their number. */
size_t dns_listener_prepare(const struct dns_listener *listener, struct pollfd *fds);
/* Handles the result of that poll. Call it at least once a second, so that it can close idle connections. */
void dns_listener_serve(struct dns_listener *listener, const struct pollfd *fds, uint64_t now_ms);
void dns_listener_close(struct dns_listener *listener);

#endif
