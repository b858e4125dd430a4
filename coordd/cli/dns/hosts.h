/* Looks up the host names that members and leaders publish, for --resolve-hosts. Lookups block, so each round runs in a
 * forked process, which reads its copy of the zones and writes updates to a pipe. */
#ifndef COORDD_CLI_DNS_HOSTS_H
#define COORDD_CLI_DNS_HOSTS_H

#include "coordd/cli/cli_args.h"
#include "coordd/cli/dns/listener.h"

#include <sys/types.h>

struct dns_hosts {
    struct dns_zone zone;          /* at most one IPv4 and one IPv6 address for each name */
    uint64_t round_ms, refresh_ms; /* when to look up the new names next, and when all names */
    /* The round in progress: */
    pid_t process; /* 0: none */
    int pipe;
    struct buffer updates;
    size_t applied; /* bytes of `updates` */
};

/* Starts a round if one is due. Returns the descriptor to poll for dns_hosts_read, or -1. */
int dns_hosts_prepare(struct dns_hosts *hosts, const struct dns_responder *responder,
                      struct dns_listener *listener, const struct cli_args *args);
void dns_hosts_read(struct dns_hosts *hosts);
void dns_hosts_free(struct dns_hosts *hosts);

#endif
