/* Parses the addresses that members and leaders publish, and those in options. */
#ifndef COORDD_CLI_ADDRESS_H
#define COORDD_CLI_ADDRESS_H

#include "base/slice.h"

enum { IPV4_SIZE = 4, IPV6_SIZE = 16 };

struct address {
    char host[256]; /* without brackets */
    uint8_t ip[IPV6_SIZE];
    uint8_t ip_size; /* 0 if the host is a name */
    uint16_t port;   /* 0 if there is none */
};

/* Accepts HOST, HOST:PORT, [IPv6] and [IPv6]:PORT. */
bool address_parse(struct address *address, struct slice text);
/* Returns why clients cannot use a value that looks like an address, as the end of a sentence, or NULL. */
const char *address_mistake(const char *text);

#endif
