/* The survivor's records are copied into a new state store, and the rest of its log is applied to that
 * copy. This includes entries that are not known to be committed, because acknowledged writes may be among
 * them. The old state and the log stay untouched until a single log record replaces both. */
#include "coordd/offline/survivor.h"

#include "base/failure.h"
#include "coord/activity.h"
#include "coord/coord.h"
#include "coord/history/unconfirmed.h"
#include "coord/level.h"
#include "coord/lineage.h"
#include "coord/primitive/cluster.h"
#include "coordd/process/clock.h"
#include "storage/state/state_view.h"

#include <stdio.h>

struct survivor {
    struct datadir_contents *contents;
    struct next_state next;
    struct arena arena;
    char *error;
};

static bool fail_no_space(struct survivor *survivor)
{
    return FAILURE(
        survivor->error, OFFLINE_ERROR,
        "the disk is full, or the process is out of address space (ulimit -v); free enough space for a "
        "second copy of the state and try again; nothing was changed");
}

static bool commit_if_due(struct survivor *survivor)
{
    struct next_state *next = &survivor->next;
    return !next_state_commit_is_due(next) || next_state_commit(next) || fail_no_space(survivor);
}

static bool copy_rows(struct survivor *survivor)
{
    struct state_mark mark = state_mark(survivor->contents->state);
    struct state_view *view = state_view_open(survivor->contents->state);
    struct state *state = survivor->next.state;
    struct slice key, value;
    bool good = true;
    while (good && state_view_next(view, &key, &value)) {
        rows_put(state_rows(state), key, value);
        good = commit_if_due(survivor);
    }
    state_view_close(view);
    state_adopt_mark(state, &mark);
    return good;
}

static bool apply_entry(struct survivor *survivor, const struct raft_entry *entry)
{
    struct state *state = survivor->next.state;
    uint64_t time_ms = state_mark(state).time_ms;
    struct command command;
    struct apply apply;
    if (entry->kind == RAFT_COMMAND) {
        if (!command_decode(entry->payload, &survivor->arena, &command))
            return FAILURE(
                survivor->error, OFFLINE_ERROR,
                "log entry %llu has a command that this version (%s) does not support; install the "
                "version that the cluster ran",
                (unsigned long long)entry->index, COORDD_VERSION);
        if (command.operation == operation_cluster_raise &&
            !offline_supports_level(((const struct level_raise_args *)command.args)->level,
                                    survivor->next.directory->path, survivor->error))
            return false;
        time_ms = command.time_ms;
        apply_begin(&apply, state_rows(state), &survivor->arena, entry->index, entry->term, time_ms);
        activity_begin(&(struct activity){
            .kind = ACTIVITY_ENTRY, .apply = &apply, .operation = command.operation, .args = command.args});
        coord_apply(&apply, &command);
        activity_end();
    }
    state_set_mark(state, entry->index, entry->term, time_ms);
    return true;
}

static bool apply_log(struct survivor *survivor, uint64_t before)
{
    struct state *state = survivor->next.state;
    uint64_t applied = state_mark(state).applied, committed = survivor->contents->found.hard.commit;
    struct raft_entry entry;
    bool good = true;
    for (uint64_t index = applied + 1; good && index != before; index++) {
        if (raftlog_read(survivor->contents->log, index, &survivor->arena, &entry)) break;
        good = apply_entry(survivor, &entry) && commit_if_due(survivor);
        arena_reset(&survivor->arena);
    }
    if (good)
        unconfirmed_add(state_rows(state), committed > applied ? committed : applied,
                        state_mark(state).applied);
    return good;
}

static struct raft_config survivor_members(const struct raftlog_found *found)
{
    struct raft_config config = found->config;
    for (size_t i = 0; i < found->entry_count; i++)
        if (found->entries[i].kind == RAFT_CONFIG) raft_config_decode(found->entries[i].payload, &config);
    return config;
}

/* Returns this node's entry in the newest cluster configuration that it has, so that it keeps its address. */
static struct raft_member find_self(const struct raftlog_found *found)
{
    struct raft_config config = survivor_members(found);
    const struct raft_member *member = raft_config_member(&config, found->identity.node);
    if (member) return *member;
    struct raft_member self = {.node = found->identity.node};
    memcpy(self.name, found->identity.name, sizeof self.name);
    return self;
}

static bool has_no_data(const struct survivor *survivor, const struct datadir *directory)
{
    const struct datadir_contents *contents = survivor->contents;
    if (state_mark(contents->state).applied + contents->found.entry_count) return false;
    snprintf(survivor->error, OFFLINE_ERROR,
             "%s has not received any data from its cluster yet; recover another node", directory->path);
    return true;
}

bool survivor_recover(struct datadir *directory, struct datadir_contents *contents, uint64_t before,
                      uint64_t now_ms, struct survivor_result *result, char error[OFFLINE_ERROR])
{
    struct survivor survivor = {.contents = contents, .error = error};
    *result = (struct survivor_result){
        .cluster = lineage_continue(contents->found.identity.cluster, random_number()),
        .self = find_self(&contents->found)};
    bool good = !has_no_data(&survivor, directory) &&
                next_state_begin(&survivor.next, directory, result->cluster, error, OFFLINE_ERROR) &&
                copy_rows(&survivor) && apply_log(&survivor, before);
    if (good) {
        result->last = state_mark(survivor.next.state).applied;
        good = force_new_cluster(&survivor.next, contents, result->cluster, &result->self, now_ms, error,
                                 OFFLINE_ERROR);
    }
    next_state_drop(&survivor.next);
    arena_free(&survivor.arena);
    return good;
}
