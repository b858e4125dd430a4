#include "coordd/watch/load_sweep.h"

#include "base/min_max.h"
#include "coord/primitive/group/operations/member_load.h"

enum {
    PERIOD_MS = 25 * 1000,
    PAUSE_MS = 20, /* A burst of changes causes few sweeps. Each member adds 1 ms, up to the period. */
    REPEAT_MS = 2000,
    QUERY_MEMBERS = 256,
    /* All readers of a node share these rates equally. */
    NODE_BYTES_PER_MS = 8000,
    NODE_HEARTBEAT_BYTES_PER_MS = 1000
};

static void schedule_next(struct load_sweeps *all, struct load_sweep *sweep)
{
    heap_set(&all->timers, &sweep->timer, larger(sweep->earliest_ms, sweep->wanted ? 0 : sweep->periodic_ms));
}

uint64_t load_sweep_request(struct load_sweeps *all, struct load_sweep *sweep)
{
    sweep->wanted = true;
    if (sweep->begun == sweep->finished || !sweep->timer.place) schedule_next(all, sweep);
    return sweep->begun + 1;
}

static void begin(struct load_sweep *sweep, uint64_t now_ms)
{
    sweep->begun++;
    sweep->wanted = false;
    sweep->next_name.size = 0;
    sweep->changed_bytes = 0;
    sweep->periodic = now_ms >= sweep->periodic_ms;
    if (sweep->periodic) sweep->periodic_ms = now_ms + PERIOD_MS;
    sweep->all_heartbeats = sweep->periodic && now_ms >= sweep->heartbeats_ms;
    if (sweep->all_heartbeats) sweep->heartbeats_ms = now_ms;
    sweep->heartbeat_bytes = 0;
}

static const struct roster_entry *entry_from(const struct roster *roster, const struct key *name)
{
    return (const struct roster_entry *)sorted_seek(&roster->by_name, key_slice(name));
}

struct member_loads load_sweep_query(struct load_sweeps *all, struct load_sweep *sweep,
                                     const struct roster *roster, struct arena *arena, uint64_t now_ms)
{
    if (sweep->begun == sweep->finished) begin(sweep, now_ms);
    struct member_load *members = arena_alloc(arena, QUERY_MEMBERS * sizeof *members);
    size_t count = 0;
    for (struct key name = sweep->next_name; count < QUERY_MEMBERS; count++) {
        const struct roster_entry *entry = entry_from(roster, &name);
        if (!entry) break;
        members[count].id = slice_skip(entry->by_name.key, roster->selection.group.size + 1);
        name = key_after(entry->by_name.key);
    }
    if (!sweep->query) sweep->query = ++all->last_query; /* On a slow link, a late response still counts. */
    heap_set(&all->timers, &sweep->timer, now_ms + REPEAT_MS);
    return (struct member_loads){
        .selection = roster->selection, .members = {members, count}, .number = sweep->query};
}

static bool is_news(const struct load_sweep *sweep, const struct roster_entry *entry,
                    const struct member_load *load)
{
    const struct roster_report *known = entry->reports[REPORT_LOAD];
    uint64_t digest = member_load_digest(load);
    if (digest != (known ? member_load_digest(&known->value) : 0)) return true;
    if (!known || !digest) return false;
    /* If the entry has moved, clients may have received the member again, without its load. */
    return known->entry_position != entry->position ||
           (sweep->periodic && known->value.reported_ms != load->reported_ms);
}

/* Between the periodic refreshes, only a member that clients have received without its heartbeat needs one. */
static bool needs_heartbeat(const struct load_sweep *sweep, const struct roster_entry *entry,
                            const struct member_load *load)
{
    const struct roster_report *known = entry->reports[REPORT_HEARTBEAT];
    if (sweep->all_heartbeats) return load->token != 0;
    return load->reported_ms && (!known || known->entry_position != entry->position);
}

bool load_sweep_receive(struct load_sweeps *all, struct load_sweep *sweep, struct roster *roster,
                        const struct member_loads *response, uint64_t now_ms)
{
    if (!sweep->query || response->number != sweep->query) return false;
    sweep->query = 0;
    const struct member_load *loads = response->members.items;
    for (size_t i = 0; i < response->members.count; i++) {
        struct roster_entry *entry = roster_find(roster, loads[i].id);
        if (!entry) continue;
        sweep->next_name = key_after(entry->by_name.key);
        if (!roster_lists(roster, entry)) continue;
        if (is_news(sweep, entry, &loads[i])) {
            roster_set_report(roster, REPORT_LOAD, entry, &loads[i]);
            sweep->changed_bytes += member_load_bytes(&loads[i]);
        }
        if (needs_heartbeat(sweep, entry, &loads[i])) {
            roster_set_report(roster, REPORT_HEARTBEAT, entry, &loads[i]);
            sweep->heartbeat_bytes += member_heartbeat_bytes(&loads[i]);
        }
    }
    if (entry_from(roster, &sweep->next_name)) {
        heap_set(&all->timers, &sweep->timer, now_ms);
        return false;
    }
    sweep->finished = sweep->begun;
    if (sweep->all_heartbeats)
        sweep->heartbeats_ms += (uint64_t)sweep->heartbeat_bytes * all->readers / NODE_HEARTBEAT_BYTES_PER_MS;
    sweep->earliest_ms = now_ms + larger(lesser(PAUSE_MS + roster->count, PERIOD_MS),
                                         (uint64_t)sweep->changed_bytes * all->readers / NODE_BYTES_PER_MS);
    schedule_next(all, sweep);
    return true;
}
