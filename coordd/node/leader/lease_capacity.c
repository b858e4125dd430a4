/* See lease_capacity.h. */
#include "coordd/node/leader/lease_capacity.h"

#include "base/resource.h"
#include "coord/lease/lease_clock.h"
#include "coord/primitive/diagnosis/symptom.h"
#include "coord/primitive/group/rows/heartbeats_bytes.h"
#include "coordd/node/context.h"

/* The hash table of the leases doubles at these counts, and briefly takes the memory of both sizes. A limit just above
 * such a count does not cover that. The lower limit leaves room for the commands that are in flight. */
void lease_capacity_open(void)
{
    enum { FIRST_DOUBLING = 3 << 18, OTHER_MEMORY_LEASES = 200000 };
    size_t limit = resource_maximum(RESOURCE_LEASES);
    for (size_t doubling = FIRST_DOUBLING; doubling - doubling / 128 < limit; doubling *= 2)
        if (limit < doubling + doubling / 32 + OTHER_MEMORY_LEASES)
            resource_open(RESOURCE_LEASES, doubling - doubling / 128);
}

/* A request for a grant has the arguments `ttl` and `lease`, and gets an implicit lease unless it names one. */
static bool may_create_lease(const struct operation *operation, const void *args)
{
    const struct operation_item *part;
    const struct record *record = operation->args;
    struct slice name = slice_text(operation->name);
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        if (may_create_lease(part->operation, part->args)) return true;
    if (operation == operation_lease_create) return true;
    if (slice_is(name, "kv.put")) return record_number(record, args, "ttl");
    if (slice_is(name, "group.join")) return !record_number(record, args, "token");
    if (slice_is(name, "znode.connect")) return !record_number(record, args, "session");
    const struct field *lease = record_field(record, SLICE("lease"));
    return operation->effect != EFFECT_ENDS && record_field(record, SLICE("ttl")) && lease &&
           lease->type == FIELD_LEASE && !record_number(record, args, "lease");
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
    return lease_capacity_used(node) >= resource_limit(RESOURCE_LEASES) && may_create_lease(operation, args);
}

void lease_capacity_report(struct node *node, struct symptom_report *report)
{
    size_t count = lease_capacity_used(node), limit = resource_limit(RESOURCE_LEASES);
    if (count >= limit - limit / 4)
        SYMPTOM(report, &node->turn, FINDING_CAPACITY_LOW,
                "has %zu leases in memory, and rejects new ones at %zu.", count, limit);
}
