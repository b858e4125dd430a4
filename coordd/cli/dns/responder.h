/* Responds to DNS queries as the authority for one domain. It uses no clock and no I/O. */
#ifndef COORDD_CLI_DNS_RESPONDER_H
#define COORDD_CLI_DNS_RESPONDER_H

#include "coordd/cli/dns/zone.h"

enum {
    DNS_UDP_PLAIN_MAX = 512,
    DNS_UDP_MAX = 1232,  /* with EDNS; IPv6 never fragments this size */
    DNS_DOMAIN_MAX = 200 /* leaves space for the generated names of addresses */
};

struct dns_responder {
    struct dns_name domain;
    struct dns_zone groups, leaders;
    const struct dns_zone *hosts; /* the IP addresses that replace host names; NULL: serve the names */
    bool single_address;          /* a response has only one A or AAAA record */
    uint64_t random;              /* selects the first record of each response */
};

/* Replaces the content of `response`. It is empty if the message must be ignored. */
void dns_respond(struct dns_responder *responder, struct slice message, bool tcp, uint64_t now_ms,
                 struct buffer *response);

#endif
