/* See ledger.h. */
#include "coordd/node/disk/ledger.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coord/event.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"
#include "coordd/process/log.h"
#include "storage/disk.h"
#include "storage/snapshot/spool.h"

enum {
    /* A disk counts as full below two segments, and a few megabytes may be written between two checks. */
    SPARE_BYTES = 5 * RAFTLOG_SEGMENT_BYTES / 2,
    /* The minimum history, and the reserve that it must leave. */
    SCARCE_BYTES = EVENT_BYTES_KEPT + 6 * RAFTLOG_SEGMENT_BYTES,
    GRANT_RESERVE_BYTES = 5 * RAFTLOG_SEGMENT_BYTES,
    /* Fewer results never stop the workers, because deleting them would free too little. */
    RESULT_BYTES_FEW = 2 * RAFTLOG_SEGMENT_BYTES,
    LOW_BYTES_MAX = 1024 * 1024 * 1024,
    LOW_SHARE = 5, /* A smaller volume is low when this fraction is left. */
    VOLUME_CHECK_MS = 1000,
    COPY_LINGERS_MS = 3000, /* The log checks the disk only once a second. */
};

/* --- reservations --- */

static void track(struct node *node, enum space_use use, bool is_written, bool is_kept)
{
    struct reservation *reservation = &node->disk.ledger.reservations[use];
    if (!is_written) reservation->bytes = 0;
    if (is_written || is_kept) reservation->until_ms = node->now_ms + COPY_LINGERS_MS;
}

/* A member cannot do without its snapshot, so that reservation needs no grant. */
static void track_copies(struct node *node, struct state_space state)
{
    const struct disk_module *disk = &node->disk;
    node->disk.ledger.reservations[SPACE_FOR_SNAPSHOT].bytes = state.file_bytes - state.free_bytes;
    track(node, SPACE_FOR_SNAPSHOT, disk->snapshot_receiver.incoming, false);
    track(node, SPACE_FOR_COMPACTION, disk->compacting.copy, false);
    bool spools = disk->backups.stream && disk->backups.stream_spools;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) spools |= disk->snapshot_sender.members[i].spools;
    track(node, SPACE_FOR_BACKUP, disk->backups.snapshot || spools, disk->backups.downloads);
}

/* A copy fills the disk faster than the periodic check would show. */
static bool has_free_now(const struct node *node, uint64_t bytes)
{
    return disk_free_bytes(node->settings.data_dir) >= (int64_t)bytes;
}

/* A compaction may use the spare space, because it frees more than it takes. */
bool ledger_reserve(struct node *node, enum space_use use, uint64_t bytes)
{
    struct reservation *reservations = node->disk.ledger.reservations;
    uint64_t needed = bytes + (use == SPACE_FOR_COMPACTION ? 0 : SPARE_BYTES);
    CHECK(use == SPACE_FOR_BACKUP || use == SPACE_FOR_COMPACTION);
    for (size_t other = 0; other < SPACE_USES; other++)
        if (other != use) needed += reservations[other].bytes;
    if (!has_free_now(node, needed)) return false;
    reservations[use].bytes = bytes;
    return true;
}

/* The growth stays until the next compaction, whereas a spool ends with its stream. */
struct spool *ledger_grant_spool(struct node *node, uint64_t file_bytes, uint64_t unread_bytes)
{
    uint64_t tolerated = larger(RAFTLOG_SEGMENT_BYTES / 2, unread_bytes / 4);
    uint64_t reserved = node->disk.ledger.reservations[SPACE_FOR_BACKUP].bytes;
    if (state_space(node->contents.state).file_bytes <= file_bytes + tolerated ||
        !ledger_reserve(node, SPACE_FOR_BACKUP, reserved + unread_bytes))
        return NULL;
    return spool_open(node->directory);
}

bool ledger_is_overdrawn(const struct node *node)
{
    return !has_free_now(node, SPARE_BYTES);
}

bool ledger_fits_only_instead(const struct node *node, uint64_t bytes)
{
    uint64_t own = node->view.disk.state_bytes + node->view.log_bytes;
    return !has_free_now(node, bytes) && has_free_now(node, bytes - lesser(own, bytes) + SPARE_BYTES);
}

bool ledger_has_copy(const struct node *node, enum space_use use)
{
    return node->now_ms < node->disk.ledger.reservations[use].until_ms;
}

/* --- the quorum --- */

static enum space_level reported_level(const struct node *node, uint64_t id)
{
    if (id == node->identity.node) return node->disk.ledger.level;
    const struct peer_info *peer = peer_info_find(node, id);
    if (peer && peer->full) return SPACE_FULL;
    if (!peer || !peer->health.low) return SPACE_AMPLE;
    return peer->health.free_bytes < SCARCE_BYTES ? SPACE_SCARCE : SPACE_LOW;
}

/* A disconnected voter may have space, and a quorum of its own. Only a leader that has space and a quorum knows
 * that it depends on the connected voters. */
static enum space_level quorum_level(const struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    size_t quorum = raft_config_quorum(config), counts[SPACE_FULL + 1] = {0}, connected = 0, absent = 0,
           ample = 0;
    while (ample < config->member_count && reported_level(node, config->members[ample].node) == SPACE_AMPLE)
        ample++;
    if (ample == config->member_count) return SPACE_AMPLE;
    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t id = config->members[i].node;
        if (config->members[i].membership != RAFT_VOTER) continue;
        bool is_up = id == node->identity.node || peers_state(node->peers, id).up;
        counts[reported_level(node, id)] += is_up;
        connected += is_up;
        absent += !is_up;
    }
    bool depends = node->leader.term && node->disk.ledger.level != SPACE_FULL && connected >= quorum;
    size_t count = depends ? 0 : absent;
    for (enum space_level level = SPACE_AMPLE; level < SPACE_FULL; level++) {
        count += counts[level];
        if (count >= quorum) return level;
    }
    return counts[SPACE_FULL] ? SPACE_FULL : SPACE_AMPLE;
}

/* New tasks leave this much space to grants and results. It is small for a small state, so that a new cluster
 * accepts tasks on any disk. On a large disk, SPACE_LOW comes well before it. */
static uint64_t reserve_bytes(const struct ledger *ledger, uint64_t used_bytes)
{
    return lesser(2 * used_bytes, larger(SCARCE_BYTES, ledger->low_bytes / 2));
}

/* A peer does not report the unused part of its state file, so this assumes that it stores as much as this node. */
static uint64_t available_at(const struct node *node, uint64_t id, uint64_t used_bytes)
{
    if (id == node->identity.node) {
        bool copies = ledger_has_copy(node, SPACE_FOR_BACKUP) || ledger_has_copy(node, SPACE_FOR_COMPACTION);
        return ledger_available_bytes(node) + (copies ? used_bytes : 0);
    }
    const struct peer_info *peer = peer_info_find(node, id);
    if (!peer || !peer->has_health) return UINT64_MAX;
    uint64_t total = peer->health.free_bytes + peer->health.data_bytes;
    return total - lesser(total, used_bytes + node->view.log_bytes);
}

/* Returns the most space that a quorum of the connected voters has, or UINT64_MAX if they are too few. */
static uint64_t available_to_quorum(const struct node *node, uint64_t used_bytes)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    uint64_t sorted[RAFT_MEMBERS_MAX];
    size_t count = 0, quorum = raft_config_quorum(config);
    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t id = config->members[i].node;
        if (config->members[i].membership != RAFT_VOTER) continue;
        if (id != node->identity.node && !peers_state(node->peers, id).up) continue;
        uint64_t bytes = available_at(node, id, used_bytes);
        size_t place = count++;
        for (; place && sorted[place - 1] < bytes; place--) sorted[place] = sorted[place - 1];
        sorted[place] = bytes;
    }
    return quorum && count >= quorum ? sorted[quorum - 1] : UINT64_MAX;
}

/* The history counts as available, because it shrinks when other data needs its space, and no purge frees it. */
static void measure_task_room(struct node *node, struct state_space state)
{
    struct ledger *ledger = &node->disk.ledger;
    uint64_t used = state.file_bytes - state.free_bytes;
    uint64_t history = lesser(node->request.history_space.history_bytes, used);
    uint64_t available = available_to_quorum(node, used), reserve = reserve_bytes(ledger, used - history);
    if (available != UINT64_MAX) available += history;
    ledger->lacks_task_room = available < reserve;
    ledger->lacks_result_room = available < lesser(reserve, GRANT_RESERVE_BYTES) &&
                                node->cluster.health.survey.finished.result_bytes > RESULT_BYTES_FEW;
    ledger->task_room_bytes = available - lesser(available, reserve);
}

/* The wait is bounded, because the deletes that could free the disk may be queued behind the held writes. */
bool ledger_awaits_successor(const struct node *node)
{
    const struct ledger *ledger = &node->disk.ledger;
    uint64_t until_ms =
        larger(ledger->full_ms, node->leader.changed_ms) + CALL_TIMEOUT_MS + 2 * node_hold_ms(node);
    return ledger->level == SPACE_FULL && node->now_ms < until_ms &&
           node->disk.ledger.quorum_level != SPACE_FULL;
}

bool ledger_cluster_is_full(const struct node *node)
{
    return node->disk.ledger.level == SPACE_FULL ? !ledger_awaits_successor(node)
                                                 : node->disk.ledger.quorum_level == SPACE_FULL;
}

/* --- this node --- */

uint64_t ledger_available_bytes(const struct node *node)
{
    return raftlog_disk_free(node->contents.log) + state_space(node->contents.state).free_bytes;
}

/* While the map is full, the node rejects the writes whose commits would grow it. An idle node therefore
 * commits by itself, to try to grow the map. */
static struct state_space check_map(struct node *node)
{
    struct ledger *ledger = &node->disk.ledger;
    struct state *state = node->contents.state;
    if (ledger->map_full && !state_dirty(state)) state_commit(state);
    struct state_space space = state_space(state);
    if (space.map_full && !ledger->map_full)
        LOG(WARN, "the memory map of the state is full and cannot grow: writes that need space are rejected",
            {"state_bytes", log_number(space.file_bytes - space.free_bytes)},
            {"map_bytes", log_number(space.map_bytes)},
            {"do", "delete data, or raise the limit on address space (ulimit -v, LimitAS); the map also does "
                   "not grow while a backup or a snapshot is being written"});
    ledger->map_full = space.map_full;
    ledger->map_critical = space.map_critical;
    return space;
}

static void check_volume(struct node *node)
{
    struct ledger *ledger = &node->disk.ledger;
    if (node->now_ms < ledger->low_due_ms) return;
    ledger->low_due_ms = node->now_ms + VOLUME_CHECK_MS;
    int64_t size = disk_size_bytes(node->settings.data_dir);
    ledger->low_bytes = size > 0 ? lesser((uint64_t)size / LOW_SHARE, LOW_BYTES_MAX) : LOW_BYTES_MAX;
}

static enum space_level own_level(const struct node *node)
{
    const struct ledger *ledger = &node->disk.ledger;
    uint64_t available = ledger_available_bytes(node);
    if (ledger->disk_full || ledger->map_full) return SPACE_FULL;
    if (available < SCARCE_BYTES) return SPACE_SCARCE;
    return available < ledger->low_bytes ? SPACE_LOW : SPACE_AMPLE;
}

static void publish(struct node *node, struct state_space state)
{
    struct node_disk *view = &node->view.disk;
    uint64_t copy_bytes = state_copy_needed_bytes(state);
    view->state_map_bytes = state.map_bytes;
    view->state_bytes = state.file_bytes;
    view->state_free_bytes = state.free_bytes;
    view->free_bytes = node->disk.ledger.free_bytes;
    view->compaction_due = copy_bytes > 0;
    view->compaction_lacks_space = !node->disk.compacting.copy && view->free_bytes < copy_bytes;
    node->view.storage_full = node->disk.ledger.level == SPACE_FULL;
}

bool ledger_measure(struct node *node)
{
    struct ledger *ledger = &node->disk.ledger;
    struct raftlog *log = node->contents.log;
    struct state_space state = check_map(node);
    bool was_full = ledger->level == SPACE_FULL;
    raftlog_state_free(log, state.free_bytes);
    /* A blocked node omits the log's check, which would take the space that its retry needs. */
    ledger->disk_full =
        node->disk.saving.blocked || node->disk.committing.blocked || raftlog_full(log, node->now_ms);
    ledger->free_bytes = raftlog_disk_free(log);
    check_volume(node);
    ledger->level = own_level(node);
    ledger->quorum_level = quorum_level(node);
    track_copies(node, state);
    measure_task_room(node, state);
    publish(node, state);
    if (was_full == (ledger->level == SPACE_FULL)) return false;
    if (!was_full) ledger->full_ms = node->now_ms;
    return true;
}
