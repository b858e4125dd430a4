#include "tests/sim/judges/ending_leases.h"

#include "base/check.h"
#include "coord/lease/lease.h"

enum { ENDING_MAX = 256 };

static struct ending {
    uint64_t lease;
    bool expired;
} endings[ENDING_MAX];
static size_t count;

void ending_leases_begin_entry(struct apply *apply, const struct command *command)
{
    for (const struct lease_change *change = apply->lease_changes.first; change; change = change->link.next) {
        if (change->ttl_ms || !lease_is_ending(apply, change->lease)) continue;
        CHECK(count < ENDING_MAX);
        endings[count++] = (struct ending){change->lease, command->operation == operation_lease_expire};
    }
}

void ending_leases_end_entry(struct apply *apply)
{
    for (size_t i = count; i-- > 0;)
        if (!lease_is_ending(apply, endings[i].lease)) endings[i] = endings[--count];
}

bool ending_leases_include(uint64_t lease)
{
    for (size_t i = 0; i < count; i++)
        if (endings[i].lease == lease) return true;
    return false;
}

bool entry_is_expiry(const struct command *command)
{
    for (size_t i = 0; i < count && command->operation == operation_deferred; i++)
        if (endings[i].expired) return true;
    return command->operation == operation_lease_expire;
}
