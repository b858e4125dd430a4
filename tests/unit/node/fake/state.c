/* The state store of a node that has no real one. */
#include "tests/unit/node/fake/node.h"
#include "tests/unit/node/fake/wrap.h"

#include <errno.h>

FAKE(struct state_mark, state_mark, const struct state *state)
{
    return state ? REAL(state_mark)(state) : fake.state.mark;
}

FAKE(void, state_set_mark, struct state *state, uint64_t applied, uint64_t term, uint64_t time_ms)
{
    if (state)
        REAL(state_set_mark)(state, applied, term, time_ms);
    else
        fake.state.active += fake.state.entry_pages;
}

FAKE(struct state_space, state_space, const struct state *state)
{
    return state ? REAL(state_space)(state) : fake.state.space;
}

FAKE(bool, space_history_is_short, const struct node *node)
{
    return node->rows ? REAL(space_history_is_short)(node) : !fake.state.long_history;
}

/* --- the write buffer --- */

FAKE(size_t, state_pages, const struct state *state)
{
    return state ? REAL(state_pages)(state) : fake.state.active;
}

FAKE(size_t, state_dirty, const struct state *state)
{
    return state ? REAL(state_dirty)(state) : fake.state.active + fake.state.frozen;
}

FAKE(size_t, state_buffer_bytes, const struct state *state)
{
    return state ? REAL(state_buffer_bytes)(state) : state_dirty(state) * 4096;
}

FAKE(bool, state_is_staged, const struct state *state)
{
    return state ? REAL(state_is_staged)(state) : fake.state.staged;
}

FAKE(struct state_mark, state_frozen, const struct state *state)
{
    return state ? REAL(state_frozen)(state) : fake.state.mark;
}

/* --- commits --- */

FAKE(void, state_commit_begin, struct state *state, void (*ended)(void *context), void *context)
{
    if (state) {
        REAL(state_commit_begin)(state, ended, context);
        return;
    }
    fake.state.frozen += fake.state.active;
    fake.state.active = 0;
    fake.state.committing = true;
}

FAKE(bool, state_committing, const struct state *state)
{
    return state ? REAL(state_committing)(state) : fake.state.committing;
}

FAKE(bool, state_commit_is_done, const struct state *state)
{
    return state ? REAL(state_commit_is_done)(state) : fake.state.committing;
}

FAKE(int, state_commit_end, struct state *state, uint64_t *took_us)
{
    if (state) return REAL(state_commit_end)(state, took_us);
    *took_us = fake.state.latency_us + fake.state.frozen * fake.state.page_us;
    fake.state.committing = false;
    if (fake.state.full) return -ENOSPC;
    fake.state.frozen = 0;
    return 0;
}

FAKE(int, state_commit, struct state *state)
{
    if (state) return REAL(state_commit)(state);
    fake.state.space.map_full &= !fake.state.map_can_grow;
    return 0;
}

FAKE(struct state_mark, state_committed, const struct state *state)
{
    return state ? REAL(state_committed)(state) : (struct state_mark){.applied = fake.state.committed};
}

FAKE(void, state_sync, struct state *state)
{
    if (state)
        REAL(state_sync)(state);
    else
        fake.state.synced = fake.state.committed;
}

FAKE(struct state_mark, state_synced, const struct state *state)
{
    return state ? REAL(state_synced)(state) : (struct state_mark){.applied = fake.state.synced};
}
