/* See lease_capacity.h. */
#include "coordd/node/leader/lease_capacity.h"

#include "base/map.h"
#include "base/min_max.h"
#include "base/resource.h"
#include "coord/grant/grant.h"
#include "coord/lease/lease_clock.h"
#include "coord/primitive/diagnosis/symptom.h"
#include "coord/primitive/group/rows/heartbeats_bytes.h"
#include "coordd/node/context.h"

enum {
    LEASE_BYTES = 150,              /* Of one lease, without its slot in the hash table. */
    OTHER_BYTES = 40 * 1024 * 1024, /* Of the rest of the node. */
    LEASES_MIN = 10000
};

/* Includes the commands that are in flight, and the moment at which the hash table last doubled. */
static uint64_t peak_bytes(size_t leases)
{
    leases += leases / 128;
    struct map_size table = map_size_for(leases);
    return OTHER_BYTES + table.bytes +
           larger((uint64_t)leases * LEASE_BYTES, (uint64_t)table.grown_at * LEASE_BYTES + table.bytes / 2);
}

void lease_capacity_open(void)
{
    size_t fits = LEASES_MIN, exceeds = resource_maximum(RESOURCE_LEASES);
    if (peak_bytes(exceeds) <= memory_limit()) return;
    while (exceeds > fits + 1) {
        size_t middle = fits + (exceeds - fits) / 2;
        *(peak_bytes(middle) <= memory_limit() ? &fits : &exceeds) = middle;
    }
    resource_open(RESOURCE_LEASES, fits);
}

size_t lease_capacity_used(const struct node *node)
{
    enum {
        MEMBER_BYTES_PER_LEASE = 176
    }; /* It is less than the row allows for a lease, which leaves a reserve. */
    return lease_clock_count(node->leases) + heartbeats_bytes(node->heartbeats) / MEMBER_BYTES_PER_LEASE;
}

bool lease_capacity_rejects(const struct node *node, const struct operation *operation, const void *args)
{
    return lease_capacity_used(node) >= resource_limit(RESOURCE_LEASES) &&
           grant_starts_lease(operation, args);
}

void lease_capacity_report(struct node *node, struct symptom_report *report)
{
    size_t count = lease_capacity_used(node), limit = resource_limit(RESOURCE_LEASES);
    if (count >= limit - limit / 4)
        SYMPTOM(report, &node->turn, FINDING_CAPACITY_LOW,
                "has %zu leases in memory, and rejects new ones at %zu.", count, limit);
}
