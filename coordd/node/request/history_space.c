/* See history_space.h. */
#include "coordd/node/request/history_space.h"

#include "coord/event.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

enum {
    COPY_LINGERS_MS = 3000,                    /* The free space is measured only once a second. */
    RESERVE_BYTES = 6 * RAFTLOG_SEGMENT_BYTES, /* Writes are rejected below two segments. */
    LIMIT_BYTES_MIN = 512 * 1024
};

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static uint64_t lower(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t higher(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static bool lingers(const struct node *node, uint64_t *seen_ms, bool exists)
{
    if (exists) *seen_ms = node->now_ms;
    return *seen_ms && node->now_ms < *seen_ms + COPY_LINGERS_MS;
}

/* Dropped blocks stay in the state file until the next commit, and must not count as other data. */
static void measure_history(const struct node *node, struct history_space *own)
{
    uint64_t applied_bytes = node->view.disk.history_bytes;
    if (state_committed(node->contents.state).applied >= own->sample_index) {
        own->committed_bytes = own->sample_bytes;
        own->sample_bytes = applied_bytes;
        own->sample_index = node->apply.index;
    }
    own->history_bytes = higher(applied_bytes, own->committed_bytes);
}

/* A backup must still fit, so the history gets a third of what the other data and their copy leave. A memory
 * map that is more than half full has failed to grow, and counts as full at three quarters. */
void history_space_measure(struct node *node)
{
    const struct disk_module *disk = &node->disk;
    struct history_space *own = &node->request.history_space;
    bool replacing =
        lingers(node, &own->replaced_ms, disk->compacting.copy || disk->snapshot_receiver.incoming);
    bool copying =
        lingers(node, &own->copied_ms,
                disk->backups.snapshot || disk->backups.downloads || disk->snapshot_sender.snapshot);
    measure_history(node, own);
    struct state_space state = state_space(node->contents.state);
    uint64_t history = own->history_bytes, used = state.file_bytes - state.free_bytes;
    uint64_t space = minus(history + node->view.disk.free_bytes + state.free_bytes, RESERVE_BYTES);
    uint64_t copy = minus(used + state.saved_bytes, history) / 8 * 9;
    if (!copying && !replacing) own->free_bytes = own->share_bytes = 0;
    own->free_bytes = higher(own->free_bytes, node->view.disk.free_bytes);
    own->share_bytes = higher(own->share_bytes, minus(space, copy) / 3);
    if (state.map_bytes && state.file_bytes > state.map_bytes / 16 * 9)
        space = lower(space, minus(history + state.map_bytes / 4 * 3, used + RESERVE_BYTES));
    uint64_t bytes = higher(lower(own->share_bytes, space / 3 * 2), lower(space, (size_t)EVENT_BYTES_KEPT));
    /* The space of a replaced state file is missing from all figures until the file is gone. */
    own->own_limit = higher(higher(bytes, LIMIT_BYTES_MIN), replacing ? own->own_limit : 0);
}

uint64_t history_space_of_member(const struct node *node, uint64_t id)
{
    const struct peer_info *peer = peer_info_find(node, id);
    if (!peer) return UINT64_MAX;
    struct state_space state = state_space(node->contents.state);
    uint64_t history = node->request.history_space.history_bytes, least = (size_t)EVENT_BYTES_KEPT;
    /* The history takes more space in the file than its size says. */
    uint64_t space = minus(peer->free_bytes, minus(state.file_bytes - state.free_bytes, history / 8 * 9));
    return space < least ? UINT64_MAX : higher(least, minus(space, RESERVE_BYTES) / 2);
}

uint64_t history_space_limit(const struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    uint64_t limit = node->request.history_space.own_limit;
    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t id = config->members[i].node;
        if (config->members[i].membership == RAFT_VOTER && id != node->identity.node &&
            !peers_state(node->peers, id).up)
            limit = lower(limit, history_space_of_member(node, id));
    }
    return limit;
}
