/* See damage.h. faults.c ensures that the undamaged voters form a quorum. No operator helps a damaged member. */
#include "tests/sim/world/damage.h"

#include "storage/disk.h"
#include "storage/log/frame.h"
#include "storage/quarantine.h"
#include "storage/datadir_internal.h"

#include <stdio.h>

enum { SECTOR = 512 };

/* --- damaging files --- */

static size_t used_size(const struct sim_file *file)
{
    size_t size = file->size;
    while (size && !file->data[size - 1]) size--;
    return size;
}

/* Returns the newest file, or a random one, whose path contains `part`. */
static struct sim_file *pick_file(struct sim_node *sim, const char *part, bool newest)
{
    struct sim_file *picked = NULL;
    size_t count = 0;
    for (struct sim_file *file = sim->files; file < sim->files + FILES_MAX; file++) {
        if (!file->linked || !strstr(file->path, part)) continue;
        if (newest ? !picked || strcmp(file->path, picked->path) > 0 : draw(++count) == 0) picked = file;
    }
    return picked;
}

static bool replace_sector(struct sim_file *file, size_t at, const uint8_t *bytes, size_t used)
{
    at -= at % SECTOR;
    size_t size = used - at < SECTOR ? used - at : SECTOR;
    if (memcmp(file->data + at, bytes, size) == 0) return false;
    memmove(file->data + at, bytes, size);
    return true;
}

static bool damage_file(struct sim_file *file)
{
    static const uint8_t zeros[SECTOR];
    size_t used = used_size(file);
    if (!used || file->write_count) return false;
    size_t at = used - 1 - draw(draw(2) && used > FRAME_HEAD_SIZE ? FRAME_HEAD_SIZE : used);
    switch (draw(6)) {
    case 0:
        return replace_sector(file, at, zeros, used);
    case 1:
        world.counts[FAULT_MISDIRECTED]++;
        return replace_sector(file, at, file->data + draw(used / SECTOR) * SECTOR, used);
    case 2:
        memset(file->data + at, 0, used - at);
        return true;
    case 3:
        file->size = at;
        return true;
    case 4:
        file->linked = false;
        return true;
    default:
        file->data[at] ^= (uint8_t)(1 << draw(8));
        return true;
    }
}

/* A power failure may leave the flush mark behind, so that only the Raft core protects the last record. The
 * leader often fails too, because an election is what could lose that record. */
static bool damage_last_record(struct sim_node *sim)
{
    struct sim_file *file = pick_file(sim, ".log", true);
    size_t used = used_size(file);
    if (used <= SEGMENT_HEADER_SIZE || file->write_count) return false;
    sim->lost_term = sim->node->status.term;
    sim->lost_tail = true;
    sim_died(sim, DEATH_CRASH);
    file->data[used - 1 - draw(FRAME_HEAD_SIZE / 2)] ^= (uint8_t)(1 << draw(8));
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node && nodes[n].seen_leader && draw(2)) sim_died(&nodes[n], DEATH_CRASH);
    return true;
}

bool damage_inject(struct sim_node *sim)
{
    static const char *const parts[] = {".log", ".log", ".log", ".log", "/flushed", "/runs", "/members"};
    if (sim->rotten || !sim->node || !sim->node->raft) return false;
    uint64_t dice = draw(6);
    sim->damaged[0] = 0;
    if (dice == 0) {
        sim->state_damaged = true;
    } else if (dice <= 2) {
        if (!damage_last_record(sim)) return false;
    } else {
        const char *part = parts[draw(sizeof parts / sizeof *parts)];
        struct sim_file *file = pick_file(sim, part, draw(2));
        disk_write_back(sim);
        if (!file || !damage_file(file)) return false;
        memcpy(sim->damaged, file->path, sizeof sim->damaged);
    }
    world.counts[FAULT_ROT]++;
    sim_trace("-- %s is damaged (%u) %s", sim->name, (unsigned)dice, sim->damaged);
    return sim->rotten = true;
}

/* --- the node's reaction --- */

void damage_reported(const char *text)
{
    struct sim_node *sim = sim_current;
    if (!sim || !(sim->rotten || sim->went_back)) sim_fail("intact data is reported as damaged: %s", text);
    snprintf(sim->report, sizeof sim->report, "%s", text);
    mark(MARK_DAMAGE_FOUND_RUNNING);
    sim_die(DEATH_FATAL);
}

void damage_after_start(struct sim_node *sim)
{
    const struct repair *repair = &sim->node->cluster.repair;
    if (repair->phase == REPAIR_WAITING) {
        if (!sim->rotten && !sim->went_back)
            sim_fail("%s repairs intact data: %s", sim->name, repair->damage);
        sim_forget_member(sim);
        sim->id = sim->node->identity.node;
        sim->rotten = true;
        return;
    }
    if (!sim->rotten) return;
    if (sim->lost_tail) sim->connected_ms = world.now_ms;
    if (sim->node->status.doubt_term) mark(MARK_TAIL_IN_DOUBT);
    if (strstr(sim->damaged, ".log")) {
        if (pick_file(sim, sim->damaged, true)) sim_fail("%s starts although its log is damaged", sim->name);
        mark(MARK_DAMAGE_TRIMMED);
    }
    /* Damage to the incarnations shows only when a peer reports one. */
    if (!strstr(sim->damaged, "/runs")) sim->damaged[0] = 0;
}

static bool has_member_named(const struct raft_config *config, const char *name)
{
    for (size_t i = 0; i < config->member_count; i++)
        if (strcmp(config->members[i].name, name) == 0) return true;
    return false;
}

/* The log may have lost its oldest segment. That shows only if a power failure undoes the last commit of the state. */
static bool needs_unsynced_state(const struct node *node)
{
    return state_synced(node->contents.state).applied + 1 < node->view.first_index;
}

void damage_after_turn(struct sim_node *sim)
{
    if (!sim->rotten) return;
    if (sim->node->raft)
        sim->rotten = sim->damaged[0] || sim->state_damaged || sim->node->status.doubt_term ||
                      needs_unsynced_state(sim->node);
    else if (world.calm && sim_config() && !has_member_named(sim_config(), sim->name))
        sim->present = false; /* The member was removed, so its machine is switched off. */
}

/* --- quarantine.h --- */

/* This also deletes the times of earlier repairs, because a run has more faults than a day may have. */
bool quarantine_data(struct datadir *directory, uint64_t node, char *error, size_t error_size)
{
    if (error_size) error[0] = 0;
    for (struct sim_file *file = sim_current->files; file < sim_current->files + FILES_MAX; file++)
        if (file->linked && !strstr(file->path, "/damaged") && !strstr(file->path, "/members"))
            disk_remove(file->path);
    store_wipe(sim_current);
    directory->node = node;
    return directory->fresh = true;
}

bool quarantine_release_space(const struct datadir *directory)
{
    (void)directory;
    return false;
}
