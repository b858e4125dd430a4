#include "coordd/watch/roster.h"

#include "api/call/boottime.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/resource.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_filter.h"
#include "coord/primitive/group/rows/member_row.h"

/* Absent entries may outnumber the others by this many. Above that, a new list is cheaper for a client. */
enum { ABSENT_SURPLUS = 64 };

/* --- entries --- */

static struct slice position_key(uint8_t bytes[8], uint64_t position)
{
    for (size_t i = 0; i < 8; i++) bytes[i] = (uint8_t)(position >> (56 - 8 * i));
    return slice_of(bytes, 8);
}

static struct roster_entry *entry_after(const struct roster *roster, uint64_t position)
{
    uint8_t bytes[8];
    char *item = (char *)sorted_seek(&roster->by_position, position_key(bytes, position + 1));
    return item ? (void *)(item - offsetof(struct roster_entry, by_position)) : NULL;
}

const struct roster_entry *roster_after(const struct roster *roster, uint64_t position)
{
    return entry_after(roster, position);
}

static void move_to_end(struct roster *roster, struct roster_entry *entry)
{
    if (entry->position) sorted_remove(&roster->by_position, &entry->by_position);
    entry->position = ++roster->position;
    entry->by_position = (struct sorted_item){.key = position_key(entry->position_key, entry->position)};
    sorted_add(&roster->by_position, &entry->by_position);
}

static void uncount(struct roster *roster, struct roster_entry *entry)
{
    roster->census.of[entry->standing]--;
    roster->absent_count -= entry->absent;
    if (entry->absent) CHAIN_REMOVE(&roster->absent, entry, of_absent);
}

static void drop_report(struct roster *roster, enum report_kind kind, struct roster_report *report)
{
    if (!report) return;
    size_t bytes = sizeof *report + report->value.metrics.size;
    sorted_remove(&roster->reports[kind], &report->by_position);
    roster->bytes -= bytes;
    resource_release(RESOURCE_DISCOVERY, bytes);
    free(report);
}

static void drop(struct roster *roster, struct roster_entry *entry)
{
    size_t bytes = sizeof *entry + entry->by_name.key.size;
    uncount(roster, entry);
    for (enum report_kind kind = 0; kind < REPORT_KINDS; kind++)
        drop_report(roster, kind, entry->reports[kind]);
    sorted_remove(&roster->by_name, &entry->by_name);
    sorted_remove(&roster->by_position, &entry->by_position);
    roster->dropped = larger(roster->dropped, entry->position);
    roster->floor = larger(roster->floor, entry->revision);
    roster->count--;
    roster->bytes -= bytes;
    resource_release(RESOURCE_DISCOVERY, bytes);
    free(entry);
}

static struct key name_of(struct slice group, struct slice id)
{
    struct key name = {.size = 0};
    key_bytes(&name, group);
    key_byte(&name, 0);
    key_bytes(&name, id);
    return name;
}

/* Finds or adds an entry, which is then not counted. */
static struct roster_entry *take(struct roster *roster, struct slice name)
{
    struct roster_entry *entry = (struct roster_entry *)sorted_seek(&roster->by_name, name);
    if (entry && slice_equal(entry->by_name.key, name)) {
        uncount(roster, entry);
        return entry;
    }
    size_t bytes = sizeof *entry + name.size;
    entry = memory_new(bytes);
    entry->by_name.key = slice_of(memcpy(entry->name, name.data, name.size), name.size);
    sorted_add(&roster->by_name, &entry->by_name);
    roster->count++;
    roster->bytes += bytes;
    resource_reserve(RESOURCE_DISCOVERY, bytes);
    return entry;
}

/* The roster of all groups includes failed members, whose tags remain known. */
static bool selects(const struct roster *roster, const struct member *member)
{
    if (roster_is_of_all(roster)) return member->state != MEMBER_LEFT;
    return member_is_up(member->state) && member_filter_matches(&roster->selection.filter, member);
}

/* Reads one entry from the rows. `revision` is that of its change, or 0 while the roster is being loaded. A changed
 * member gets an entry even if it is absent, because a copy from another node may have it. */
static void read_entry(struct roster *roster, struct apply *apply, struct slice name, struct slice id,
                       uint64_t revision)
{
    struct arena mark = *apply->arena;
    struct group group;
    struct member member;
    group_load(&group, apply, name);
    bool present = id.size ? member_find(&group, id, &member) && selects(roster, &member) : group.exists;
    if (present || revision) {
        struct key key = name_of(name, id);
        struct roster_entry *entry = take(roster, key_slice(&key));
        entry->revision = larger(entry->revision, revision);
        entry->absent = !present;
        entry->standing = present && id.size ? member_standing(&member, apply->time_ms) : STANDING_EXCLUDED;
        roster->census.of[entry->standing]++;
        roster->absent_count += entry->absent;
        if (entry->absent) CHAIN_APPEND(&roster->absent, entry, of_absent);
        move_to_end(roster, entry);
    }
    arena_rewind(apply->arena, mark);
}

bool roster_lists(const struct roster *roster, const struct roster_entry *entry)
{
    return roster_is_of_all(roster) ? !entry->absent : (roster->serving & standing_bit(entry->standing)) != 0;
}

/* Except for the best and the worst standing, whether a member serves also depends on the other members. */
bool roster_differs(const struct roster *roster, const struct roster_entry *entry, uint64_t since)
{
    if (!since) return roster_lists(roster, entry);
    return entry->revision > since ||
           (entry->standing != STANDING_FIT && entry->standing != STANDING_EXCLUDED);
}

/* --- the leader's reports --- */

struct roster_entry *roster_find(const struct roster *roster, struct slice id)
{
    if (id.size > GROUP_ID_MAX) return NULL;
    struct key name = name_of(roster->selection.group, id);
    struct sorted_item *item = sorted_seek(&roster->by_name, key_slice(&name));
    return item && slice_equal(item->key, key_slice(&name)) ? (struct roster_entry *)item : NULL;
}

void roster_set_report(struct roster *roster, enum report_kind kind, struct roster_entry *entry,
                       const struct member_load *value)
{
    size_t metrics_size = kind == REPORT_LOAD ? value->metrics.size : 0;
    size_t bytes = sizeof(struct roster_report) + metrics_size;
    struct roster_report *report = memory_new(bytes);
    report->position = ++roster->report_position[kind];
    report->entry_position = entry->position;
    report->value = *value;
    report->value.id = slice_skip(entry->by_name.key, roster->selection.group.size + 1);
    report->value.calls = &report->calls;
    report->value.metrics = slice_of(report->metrics, metrics_size);
    if (value->calls) report->calls = *value->calls;
    if (metrics_size) memcpy(report->metrics, value->metrics.data, metrics_size);
    report->by_position.key = position_key(report->position_key, report->position);
    drop_report(roster, kind, entry->reports[kind]);
    entry->reports[kind] = report;
    sorted_add(&roster->reports[kind], &report->by_position);
    roster->bytes += bytes;
    resource_reserve(RESOURCE_DISCOVERY, bytes);
}

const struct roster_report *roster_report_after(const struct roster *roster, enum report_kind kind,
                                                uint64_t position)
{
    uint8_t bytes[8];
    return (const struct roster_report *)sorted_seek(&roster->reports[kind],
                                                     position_key(bytes, position + 1));
}

/* --- loading --- */

void roster_clear(struct roster *roster)
{
    while (roster->count) drop(roster, entry_after(roster, 0));
    buffer_free(&roster->leader);
    roster->dropped = ++roster->position;
    for (enum report_kind kind = 0; kind < REPORT_KINDS; kind++) roster->report_position[kind]++;
}

static void begin_loading(struct roster *roster, const struct member_log *log, struct apply *apply)
{
    roster_clear(roster);
    roster->log_position = log->first;
    roster->floor = log->complete_from ? log->complete_from - 1 : apply->index;
    if (roster_is_of_all(roster)) {
        roster->phase = ROSTER_READING_GROUPS;
        roster->next_row = key_of(KEY_GROUP);
        return;
    }
    struct group group;
    group_load(&group, apply, roster->selection.group);
    if (group.exists) roster->floor = lesser(roster->floor, group.row.revision);
    buffer_add_slice(&roster->leader, group.row.leader);
    roster->phase = ROSTER_READING_MEMBERS;
    roster->next_row = key_named(KEY_MEMBER, group.name);
    roster->unranked = true;
}

static void load_row(struct roster *roster, struct apply *apply)
{
    size_t head = roster_is_of_all(roster) ? 1 : key_named(KEY_MEMBER, roster->selection.group).size;
    struct slice key, value;
    if (rows_next(apply->rows, &roster->next_row, head, &key, &value)) {
        struct slice id = arena_copy(apply->arena, slice_skip(key, 1)), group = slice_take_until(&id, 0);
        read_entry(roster, apply, group, id, 0);
    } else {
        roster->phase++;
        roster->next_row = key_of(KEY_MEMBER);
    }
}

/* --- changes --- */

/* The failed members of a deleted group disappear without events. */
static void read_group_again(struct roster *roster, struct apply *apply, const struct member_change *change)
{
    struct key prefix = name_of(change->group, SLICE("")), from = prefix;
    for (;;) {
        const struct sorted_item *item = sorted_seek(&roster->by_name, key_slice(&from));
        if (!item || !slice_starts_with(item->key, key_slice(&prefix))) return;
        read_entry(roster, apply, change->group, slice_skip(item->key, prefix.size), change->revision);
        from = key_after(item->key);
    }
}

static void follow_change(struct roster *roster, struct apply *apply, const struct member_change *change)
{
    bool all = roster_is_of_all(roster);
    /* These events do not name the members that they affect in an older copy. */
    if (change->kind == (all ? GROUP_REMOVED : GROUP_LEADER))
        roster->floor = larger(roster->floor, change->revision);
    if (all && change->kind == GROUP_REMOVED) read_group_again(roster, apply, change);
    if (all && (!change->id.size || change->kind == GROUP_JOINED)) /* A join can create the group. */
        read_entry(roster, apply, change->group, SLICE(""), change->revision);
    if (change->id.size) read_entry(roster, apply, change->group, change->id, change->revision);
    roster->unranked = !all;
}

/* Moves the members to the end that other members or the settings have affected. */
static void rank(struct roster *roster, struct apply *apply)
{
    struct group group;
    group_load(&group, apply, roster->selection.group);
    struct slice leaders[] = {buffer_slice(&roster->leader), group.row.leader};
    for (size_t i = 0; i < 2 && !slice_equal(leaders[0], leaders[1]); i++)
        if (leaders[i].size) read_entry(roster, apply, group.name, leaders[i], group.row.revision);
    roster->leader.size = 0;
    buffer_add_slice(&roster->leader, group.row.leader);
    unsigned serving = census_serving(&roster->census, group.config.panic_percent),
             affected = serving ^ roster->serving;
    if (roster->has_eligible != (group.row.eligible > 0)) /* See member_may_work. */
        affected |= serving & (standing_bit(STANDING_PROBATION) | standing_bit(STANDING_SPARE_PROBATION));
    roster->serving = serving;
    roster->has_eligible = group.row.eligible > 0;
    roster->unranked = false;
    for (uint64_t at = 0, end = roster->position; affected;) {
        struct roster_entry *entry = entry_after(roster, at);
        if (!entry || entry->position > end) break;
        at = entry->position;
        if (affected & standing_bit(entry->standing)) move_to_end(roster, entry);
    }
}

bool roster_update(struct roster *roster, const struct member_log *log, struct apply *apply,
                   uint64_t until_ms)
{
    if (roster->phase == ROSTER_EMPTY || roster->log_position < log->first) begin_loading(roster, log, apply);
    while (roster->log_position < log->end) {
        const struct member_change *change = member_log_at(log, roster->log_position++);
        if (!roster_is_of_all(roster) && !slice_equal(change->group, roster->selection.group)) continue;
        follow_change(roster, apply, change);
        if (boottime_ms() >= until_ms) return false;
    }
    while (roster->phase != ROSTER_LOADED) {
        load_row(roster, apply);
        if (boottime_ms() >= until_ms) return false;
    }
    while (roster->absent_count > roster->count - roster->absent_count + ABSENT_SURPLUS)
        drop(roster, roster->absent.first);
    if (roster->unranked) rank(roster, apply);
    return true;
}
