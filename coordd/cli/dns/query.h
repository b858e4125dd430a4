/* Parses DNS queries (RFC 1035), with EDNS (RFC 6891). */
#ifndef COORDD_CLI_DNS_QUERY_H
#define COORDD_CLI_DNS_QUERY_H

#include "base/slice.h"

enum { DNS_HEADER_SIZE = 12, DNS_NAME_MAX = 255, DNS_LABEL_MAX = 63, DNS_MESSAGE_MAX = 65535 };
enum { DNS_QR = 0x8000, DNS_OPCODE = 0x7800, DNS_AA = 0x400, DNS_TC = 0x200, DNS_RD = 0x100, DNS_CD = 0x10 };
enum { DNS_CLASS_IN = 1, DNS_POINTER = 0xc000, DNS_DNSSEC_OK = 0x8000 };
enum dns_type {
    DNS_A = 1,
    DNS_NS = 2,
    DNS_CNAME = 5,
    DNS_SOA = 6,
    DNS_AAAA = 28,
    DNS_SRV = 33,
    DNS_OPT = 41,
    DNS_IXFR = 251,
    DNS_AXFR = 252,
    DNS_ANY = 255
};
enum dns_rcode {
    DNS_NOERROR,
    DNS_FORMERR,
    DNS_SERVFAIL,
    DNS_NXDOMAIN,
    DNS_NOTIMP,
    DNS_REFUSED,
    DNS_BADVERS = 16
};

/* Labels in lower case, each after a byte with its size. The root's empty label is omitted. */
struct dns_name {
    uint8_t size, bytes[DNS_NAME_MAX - 1];
};

struct dns_query {
    uint16_t id, flags, type, class;
    struct slice question; /* as it was sent; empty if it is malformed */
    struct dns_name name;
    bool edns;
    uint8_t edns_version;
    uint16_t edns_flags, udp_size;
    enum dns_rcode error;
};

/* Returns false if the message must get no response. Any other problem is reported in query->error. */
bool dns_query_parse(struct dns_query *query, struct slice message);
/* Appends the labels of a dotted name. Returns false if a label is empty or too long, or the name is too long. */
bool dns_name_append(struct dns_name *name, struct slice text);
/* The same for a host name or domain, which may end with a dot. It replaces the name. */
bool dns_name_parse(struct dns_name *name, const char *text);

static inline struct slice dns_labels(const struct dns_name *name)
{
    return slice_of(name->bytes, name->size);
}

/* Consumes the first of the labels of a valid name. Returns an empty slice if there is none. */
static inline struct slice dns_take_label(struct slice *labels)
{
    if (!labels->size) return *labels;
    struct slice label = slice_of(labels->data + 1, labels->data[0]);
    *labels = slice_skip(*labels, label.size + 1);
    return label;
}

static inline uint16_t dns_u16(const uint8_t *at)
{
    return (uint16_t)(at[0] << 8 | at[1]);
}

#endif
