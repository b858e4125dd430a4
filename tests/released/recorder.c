/* pin.py links this file into a test of the engine, to record the test's entries without digests (entries_kept.h).
 *
 * Each life begins at level $ENTRIES_LEVEL, unless the test's own level is lower. The recording omits the
 * entries that no node would propose at the life's level. */
#include "base/min_max.h"
#include "coord/coord.h"
#include "coord/event.h"
#include "coord/level.h"
#include "coord/primitive/cluster.h"
#include "tests/unit/engine/entries_kept.h"

static uint64_t level, last_index = UINT64_MAX;

static void record(const struct apply *apply, struct command command)
{
    struct level_raise_args raise = {0};
    struct buffer payload = {0};
    if (command.operation == operation_cluster_raise) { /* No release has the newest level yet. */
        raise.level = lesser(((const struct level_raise_args *)command.args)->level, LEVEL_NEWEST - 1);
        command.args = &raise;
    }
    if (!rule_holds(&(struct apply){.level = level}, RULE_OFFERS_CONFIRMED_EARLY)) command.present.count = 0;
    command.time_ms = apply->time_ms;
    command_encode_at(&command, level, &payload);
    entry_kept(apply->index, apply->term, apply->time_ms, buffer_slice(&payload), 0);
    buffer_free(&payload);
    level = larger(level, raise.level);
}

void __real_coord_apply(struct apply *apply, const struct command *command);
void __wrap_coord_apply(struct apply *apply, const struct command *command);

void __wrap_coord_apply(struct apply *apply, const struct command *command)
{
    if (apply->index <= last_index) {
        level = lesser(apply->level, entries_level());
        entry_kept(0, level, (uint64_t)EVENT_BYTES_KEPT, slice_of(NULL, 0), 0);
    }
    last_index = apply->index;
    if (apply->level == level || operation_level(command->operation, command->args) <= level)
        record(apply, *command);
    __real_coord_apply(apply, command);
}
