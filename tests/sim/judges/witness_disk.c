#include "tests/sim/judges/witness_disk.h"

#include "base/check.h"
#include "base/memory.h"

struct watched watched[NODES_MAX + 1];
static struct {
    struct place *places;
    size_t count;
} entries;

/* The position of an entry in the arrays of the witness. */
static size_t slot_of(uint64_t index)
{
    CHECK(index > judge_first());
    return (size_t)(index - judge_first() - 1);
}

struct place *place_of(uint64_t index)
{
    size_t slot = slot_of(index);
    if (slot >= entries.count) {
        size_t count = slot * 2 + 256;
        entries.places = memory_resize(entries.places, count * sizeof *entries.places);
        memset(entries.places + entries.count, 0, (count - entries.count) * sizeof *entries.places);
        entries.count = count;
    }
    return &entries.places[slot];
}

struct watched *watched_by(const struct sim_node *sim)
{
    return &watched[sim->number];
}

/* Of an entry that was applied at once the payload is gone; then the node itself is to be believed. */
static bool is_config(const struct raft *raft, uint64_t index)
{
    const struct raft_entry *kept = raft_entry_at(raft, index);
    bool placed = false;
    for (size_t i = 0; i < raft->configs.count; i++)
        placed |= ((const struct placed_config *)ring_at(&raft->configs, i))->index == index;
    return kept ? kept->kind == RAFT_CONFIG : placed;
}

static struct known_entry read_entry(const struct raft *raft, uint64_t index)
{
    struct known_entry entry = {.config = is_config(raft, index)};
    CHECK(raft_place(raft, index, &entry.term, &entry.chain));
    return entry;
}

/* Only saved entries count: a single voter that crashes before it has saved its term uses that term again. */
static const struct known_entry *note_entry(const struct sim_node *sim, struct known_entry saved,
                                            uint64_t index)
{
    struct place *place = place_of(index);
    for (const struct known_entry *entry = place->entries; entry; entry = entry->next) {
        if (entry->chain == saved.chain) return entry;
        if (entry->term == saved.term)
            sim_fail("%s has another entry %llu of term %llu than a node before", sim->name,
                     (unsigned long long)index, (unsigned long long)saved.term);
    }
    struct known_entry *entry = memory_new(sizeof *entry);
    *entry = saved;
    entry->next = place->entries;
    return place->entries = entry;
}

static void keep_entry(struct watched *watch, const struct known_entry *entry, uint64_t index)
{
    size_t slot = slot_of(index);
    if (slot >= watch->capacity) {
        watch->capacity = slot * 2 + 256;
        watch->chains = memory_resize(watch->chains, watch->capacity * sizeof *watch->chains);
    }
    watch->chains[slot] = entry->chain;
    watch->last = index;
    if (entry->config) watch->config_index = index;
}

uint32_t kept_chain(const struct watched *watch, uint64_t index)
{
    return index > watch->base && index <= watch->last ? watch->chains[slot_of(index)] : 0;
}

static void check_restart(const struct sim_node *sim, const struct raft *raft)
{
    const struct watched *watch = watched_by(sim);
    uint64_t last = entries_last(&raft->log), base = raft->log.base_index;
    if (raft->hard.term < watch->term) sim_fail("%s lost its term in a restart", sim->name);
    if (raft->hard.term == watch->term && watch->vote && raft->hard.vote != watch->vote)
        sim_fail("%s lost its vote in a restart", sim->name);
    if (sim->lost_tail || (watch->cut_short && base > watch->base)) return;
    if (last < watch->last)
        sim_fail("%s lost entry %llu in a restart", sim->name, (unsigned long long)watch->last);
    for (uint64_t index = base + 1; index <= watch->last; index++)
        if (kept_chain(watch, index) && entries_chain_at(&raft->log, index) != kept_chain(watch, index))
            sim_fail("%s has another entry %llu after a restart", sim->name, (unsigned long long)index);
}

static void take_over_log(struct sim_node *sim, const struct raft *raft)
{
    struct watched *watch = watched_by(sim);
    watch->base = watch->last = raft->log.base_index;
    watch->config_index = 0;
    for (uint64_t index = watch->base + 1; index <= raft->durable; index++)
        keep_entry(watch, note_entry(sim, read_entry(raft, index), index), index);
}

void disk_restarted(struct sim_node *sim, const struct raft *raft)
{
    check_restart(sim, raft);
    sim->lost_tail = false;
    take_over_log(sim, raft);
}

/* Of the entries that the disk holds before index. */
static uint64_t newest_config(const struct watched *watch, uint64_t index)
{
    while (--index > watch->base) {
        const struct known_entry *entry = place_of(index)->entries;
        while (entry && entry->chain != watch->chains[slot_of(index)]) entry = entry->next;
        if (entry && entry->config) return index;
    }
    return 0;
}

static void note_written(struct sim_node *sim, const struct raft *raft)
{
    struct written *written = &watched_by(sim)->written;
    const struct raft_output *output = &sim->node->disk.saving.output;
    written->save_hard = output->save_hard;
    written->hard = output->hard;
    written->count = output->entry_count;
    written->first = raft->written - output->entry_count + 1;
    written->number = sim->node->view.syncs;
    written->flushing = sim->node->disk.saving.flushing;
    if (written->count > written->capacity) {
        written->capacity = written->count * 2;
        written->entries = memory_resize(written->entries, written->capacity * sizeof *written->entries);
    }
    for (size_t i = 0; i < written->count; i++) written->entries[i] = read_entry(raft, written->first + i);
}

static void keep_written(const struct sim_node *sim)
{
    struct watched *watch = watched_by(sim);
    struct written *written = &watch->written;
    written->flushing = false;
    if (written->save_hard) {
        if (written->hard.term == watch->term && watch->vote && written->hard.vote != watch->vote)
            sim_fail("%s changed its vote in term %llu", sim->name, (unsigned long long)watch->term);
        watch->term = written->hard.term;
        watch->vote = written->hard.vote;
    }
    if (written->count && written->first <= watch->config_index) /* replaced */
        watch->config_index = newest_config(watch, written->first);
    for (size_t i = 0; i < written->count; i++)
        keep_entry(watch, note_entry(sim, written->entries[i], written->first + i), written->first + i);
}

void disk_flushed(const struct sim_node *sim)
{
    const struct written *written = &watched_by(sim)->written;
    const struct node *node = sim->node;
    if (written->flushing && (!node->disk.saving.flushing || node->view.syncs != written->number))
        keep_written(sim);
}

void disk_written(struct sim_node *sim, const struct raft *raft)
{
    struct watched *watch = watched_by(sim);
    const struct raft_output *output = &sim->node->disk.saving.output;
    uint64_t first = raft->written - output->entry_count + 1;
    if (raft->log.base_index > watch->last) watch->installed = raft->log.base_index;
    /* During a flush, the disk has no new entries yet, and still has those that a newer leader replaces. */
    bool unchanged = watch->written.flushing && raft->durable <= watch->last;
    if (raft->log.base_index > watch->last || (first > watch->last + 1 && !unchanged))
        take_over_log(sim, raft);
    watch->base = raft->log.base_index > watch->base ? raft->log.base_index : watch->base;
    if (watch->written.flushing) return;
    note_written(sim, raft);
    if (!watch->written.flushing) keep_written(sim);
}
