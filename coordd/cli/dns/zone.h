/* The names that `coordd dns` serves, and the updates that change them. A zeroed zone is empty and unconfirmed. */
#ifndef COORDD_CLI_DNS_ZONE_H
#define COORDD_CLI_DNS_ZONE_H

#include "base/buffer.h"
#include "base/sorted.h"
#include "coordd/cli/dns/query.h"

struct dns_target {
    struct slice host; /* an IP address, or the labels of a host name */
    bool is_name;
    bool repeats_host; /* an earlier target has the same host with a different port */
    uint16_t port;     /* 0: none */
    uint16_t weight;
};

struct dns_targets {
    struct dns_target *items; /* distinct, with the IP addresses before the names */
    size_t count;
};

/* All names below one label, such as `group`. */
struct dns_zone {
    struct sorted entries;
    uint64_t valid_until_ms;
};

/* Returns the targets of a name, or NULL if it does not exist. A name that exists only as the parent of other
 * names has no targets. The result is valid until the next update. */
const struct dns_targets *dns_zone_find(const struct dns_zone *zone, struct slice labels);
/* Calls `visit` for each target of each name. */
void dns_zone_each_target(const struct dns_zone *zone,
                          void (*visit)(void *context, const struct dns_target *target), void *context);
/* Sorts the targets and removes duplicates. */
void dns_targets_normalize(struct dns_targets *targets);
/* Applies the complete updates at the start of `updates`, and returns their size. */
size_t dns_zone_apply(struct dns_zone *zone, struct slice updates);
void dns_zone_free(struct dns_zone *zone);

/* Appends to a list for dns_update_name. Returns false if DNS cannot express the address. */
bool dns_update_add_target(struct buffer *targets, struct slice address, uint16_t weight);
void dns_update_copy_target(struct buffer *targets, const struct dns_target *target);
/* Appends an update that sets TAG.OBJECT, or OBJECT if `tag` is NULL. If `targets` is NULL, the update removes the
 * name. Returns false if DNS cannot express the name. */
bool dns_update_name(struct buffer *updates, const char *object, const char *tag,
                     const struct buffer *targets);
/* Appends an update that sets valid_until_ms. */
void dns_update_validity(struct buffer *updates, uint64_t until_ms);

#endif
