/* A node with damaged data may have lost entries, its term or its vote, so it never uses its ID again. It
 * takes the same path as a node that has lost its disk:
 *
 * 1. It creates the file `damaged`, which keeps every later start from opening the data.
 * 2. It asks the cluster to replace the member of its name with a new ID (bootstrap.c). It never creates
 *    a cluster, and it changes no data while it waits.
 * 3. When a quorum of the other voters has that change, it moves the damaged files aside, creates an empty
 *    log, and renames `damaged` to `repairing`. A crash before the rename leads back to step 2.
 * 4. When it is ready and has its role back, it records an event and deletes `repairing`.
 *
 * The file `members` has the node's identity and configuration in the format of a segment header, so that the
 * node finds its cluster without the log. It is written only after the flush mark is durable, so it also
 * proves that the mark existed. The file `repairs` has the times of the last repairs as u64. */
#include "coordd/node/cluster/repair.h"

#include "base/check.h"
#include "base/failure.h"
#include "base/json.h"
#include "coordd/node/cluster/small_file.h"
#include "coordd/node/context.h"
#include "coordd/node/request/access/journal_writer.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"
#include "storage/disk.h"
#include "storage/log/frame.h"
#include "storage/quarantine.h"
#include "storage/log/raftlog_tail.h"
#include "storage/remedy.h"

#include <errno.h>

enum { REPAIRS_PER_DAY = 3, DAY_MS = 24 * 3600 * 1000, CHECK_MS = 1000 };

/* --- files --- */

static const char *path_of(struct node *node, const char *name)
{
    return (const char *)arena_printf(&node->turn, "%s/%s%c", node->settings.data_dir, name, 0).data;
}

/* The file matters only if other files are damaged, so it is not flushed. Each start checks it again. */
static void save_members(struct node *node)
{
    struct repair *repair = &node->cluster.repair;
    const struct raft_config *config = raft_config_in_force(node->raft);
    struct buffer block = {0};
    if (repair->identity.cluster == node->identity.cluster &&
        memcmp(config, &repair->config, sizeof *config) == 0)
        return;
    if (!raftlog_has_durable_mark(node->contents.log)) return;
    segment_header_encode(&(struct segment_header){.identity = node->identity, .config = *config}, &block);
    disk_remove(path_of(node, "members")); /* Opening the old file would flush it. */
    if (small_file_write(node->settings.data_dir, "members", buffer_slice(&block), false) == 0) {
        repair->identity = node->identity;
        repair->config = *config;
    }
    buffer_free(&block);
}

/* --- deciding whether to repair --- */

/* Without the file `members`, the flags must name other nodes, and the directory must evidently be a node's. */
static bool has_other_voters(struct node *node)
{
    const struct repair *repair = &node->cluster.repair;
    if (!repair->identity.node)
        return (node->settings.join || node->cluster.addresses.named.member_count > 1) &&
               (node->settings.damage || disk_size_at(path_of(node, "log/flushed")) >= 0 ||
                disk_size_at(path_of(node, "runs")) == INCARNATION_FILE_SIZE ||
                disk_size_at(path_of(node, "damaged")) >= 0);
    for (size_t i = 0; i < repair->config.member_count; i++) {
        const struct raft_member *member = &repair->config.members[i];
        if (member->membership == RAFT_VOTER && member->node != repair->identity.node) return true;
    }
    return false;
}

bool repair_open(struct node *node, char *error, size_t error_size)
{
    struct repair *repair = &node->cluster.repair;
    uint8_t block[SEGMENT_HEADER_SIZE] = {0};
    struct segment_header header;
    small_file_read(node->settings.data_dir, "members", block, sizeof block);
    if (segment_header_decode(slice_of(block, sizeof block), &header) == HEADER_GOOD) {
        repair->identity = header.identity;
        repair->config = header.config;
    }
    const char *damage = node->settings.damage;
    /* If all files were deleted under the running node, its next start must not create a new cluster. */
    if (damage && datadir_fresh(node->directory))
        small_file_write(node->settings.data_dir, "damaged", slice_text(damage), true);
    if (!damage &&
        small_file_read(node->settings.data_dir, "damaged", repair->damage, sizeof repair->damage - 1))
        damage = repair->damage[0] ? repair->damage : "the data directory is damaged";
    if (damage) return FAILURE(error, error_size, "%s%s", damage, strstr(damage, REMEDY) ? "" : "; " REMEDY);
    /* Entries, a term or a vote may be lost with the mark. The only voter has no better copy, so it continues. */
    if (repair->identity.node && has_other_voters(node) &&
        raftlog_lacks_mark(path_of(node, "log"), &repair->identity))
        return FAILURE(error, error_size,
                       "%s is missing or damaged, so the end of the log cannot be verified; " REMEDY,
                       path_of(node, "log/flushed"));
    if (small_file_read(node->settings.data_dir, "repairing", repair->damage, sizeof repair->damage - 1))
        repair->phase = REPAIR_CATCHING_UP;
    return true;
}

static bool has_repaired_too_often(struct node *node)
{
    uint64_t times_ms[REPAIRS_PER_DAY] = {0}, now_ms = wallclock_ms();
    small_file_read(node->settings.data_dir, "repairs", times_ms, sizeof times_ms);
    uint64_t oldest_ms = times_ms[REPAIRS_PER_DAY - 1];
    return oldest_ms && oldest_ms < now_ms + DAY_MS && now_ms < oldest_ms + DAY_MS;
}

bool repair_begin(struct node *node, char *error, size_t error_size)
{
    struct repair *repair = &node->cluster.repair;
    const char *remedy = strstr(error, REMEDY), *name = node->settings.name;
    if (!remedy || node->contents.log || !has_other_voters(node)) return false;
    if (name && repair->identity.node && strcmp(name, repair->identity.name) != 0) return false;
    snprintf(repair->damage, sizeof repair->damage, "%.*s", remedy_cause_size(error), error);
    /* On a full disk, an empty file is enough. */
    int failed = small_file_write(node->settings.data_dir, "damaged", slice_text(repair->damage), true);
    if (failed && disk_size_at(path_of(node, "damaged")) < 0)
        return FAILURE(error, error_size, "%s; the repair cannot create %s: %s", repair->damage,
                       path_of(node, "damaged"), strerror(-failed));
    if (node->settings.without_repair)
        return FAILURE(
            error, error_size,
            "%s; check the disk, then start without --repair=false to repair this node from the other "
            "members, or delete %s to try its current data again",
            repair->damage, path_of(node, "damaged"));
    if (has_repaired_too_often(node))
        return FAILURE(
            error, error_size,
            "%s; this node was already repaired %d times in 24 hours, so replace its disk, or delete "
            "%s to allow another repair",
            repair->damage, REPAIRS_PER_DAY, path_of(node, "repairs"));
    LOG(ERROR, "the data directory is damaged: repairing this node from the other members",
        {"why", repair->damage}, {"do", "check the disk"});
    repair->phase = REPAIR_WAITING;
    return true;
}

static bool others_are_healthy(const struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    size_t voters = 0;
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        if (member->membership != RAFT_VOTER || member->node == node->identity.node) continue;
        struct peer_info peer = peer_info_of(node, member->node);
        if (!peers_state(node->peers, member->node).up || !peer.has_health || peer.full ||
            peer.health.repairing || peer.health.stalled || peer.snapshot_failed)
            return false;
        voters++;
    }
    return voters >= raft_config_quorum(config);
}

bool repair_is_harmless(struct node *node)
{
    uint64_t last_ms = 0;
    small_file_read(node->settings.data_dir, "repairs", &last_ms, sizeof last_ms);
    return !node->settings.without_repair && node->cluster.repair.phase == REPAIR_NONE &&
           wallclock_ms() >= last_ms + DAY_MS && others_are_healthy(node);
}

/* --- becoming a member again --- */

bool repair_is_accepted(struct node *node, uint64_t from, const struct raft_config *config)
{
    uint64_t *accepted_by = node->cluster.repair.accepted_by;
    bool accepts = raft_config_member(config, node->identity.node) != NULL;
    size_t voters = 0;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (accepted_by[i] == from) accepted_by[i] = 0;
    for (size_t i = 0; accepts && i < RAFT_MEMBERS_MAX; i++) {
        if (!raft_config_member(config, accepted_by[i])) {
            accepted_by[i] = from;
            from = 0;
        }
        const struct raft_member *member = raft_config_member(config, accepted_by[i]);
        voters += member && member->membership == RAFT_VOTER;
    }
    return voters >= raft_config_quorum(config);
}

void repair_release_space(const struct node *node)
{
    if (quarantine_release_space(node->directory))
        LOG_FACT(WARN, "deleted the damaged files of the last repair to free disk space");
}

bool repair_clear_directory(struct node *node, char *error, size_t error_size)
{
    if (!quarantine_data(node->directory, node->identity.node, error, error_size)) return false;
    repair_release_space(node);
    return true;
}

int repair_count_attempt(struct node *node)
{
    uint64_t times_ms[REPAIRS_PER_DAY] = {wallclock_ms()};
    small_file_read(node->settings.data_dir, "repairs", times_ms + 1, sizeof times_ms - sizeof *times_ms);
    return small_file_write(node->settings.data_dir, "repairs", slice_of(times_ms, sizeof times_ms), true);
}

void repair_entered(struct node *node)
{
    int error = repair_count_attempt(node);
    if (!error || error == -ENOSPC) error = disk_rename(path_of(node, "damaged"), path_of(node, "repairing"));
    if (!error) error = disk_sync_directory(node->settings.data_dir);
    if (error && error != -ENOENT)
        fatal("the repair cannot write to %s: %s; check the disk", node->settings.data_dir, strerror(-error));
    node->cluster.repair.phase = REPAIR_CATCHING_UP;
}

static void finish(struct node *node)
{
    struct repair *repair = &node->cluster.repair;
    struct slice damage = slice_text(repair->damage);
    damage.size = utf8_size(damage);
    journal_writer_add(node, JOURNAL_DISK, "repaired", damage);
    LOG(INFO, "repair finished", {"damage", repair->damage}, {"node", log_hex(node->identity.node)});
    disk_remove(path_of(node, "repairing"));
    repair->phase = REPAIR_NONE;
}

void repair_tick(struct node *node)
{
    struct repair *repair = &node->cluster.repair;
    if (!node->status.doubt_term) raftlog_end_doubt(node->contents.log);
    if (repair->change_index == node->status.change_index && node->now_ms < repair->checked_ms + CHECK_MS)
        return;
    repair->change_index = node->status.change_index;
    repair->checked_ms = node->now_ms;
    if (node->status.leader) repair_release_space(node);
    const struct raft_member *self = node_member(node, node->identity.node);
    if (!self) return;
    save_members(node);
    if (repair->phase == REPAIR_CATCHING_UP && self->membership != RAFT_LEARNER && node->view.ready)
        finish(node);
}
