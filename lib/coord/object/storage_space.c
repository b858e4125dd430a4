/* The functions for `in_use` read encoded rows, whose field numbers are permanent. Their results are part of
 * the stored counters, so changing one needs a new level. */
#include "coord/object/storage_space.h"

#include "coord/lease/lease.h"

/* Returns a number, or 1 for a string, record or list. An absent field is 0. */
static uint64_t field_of(struct slice row, uint64_t field)
{
    for (uint64_t key, number; take_varint(&row, &key) && take_varint(&row, &number);) {
        struct slice skipped;
        bool sized = key & 1;
        if (key >> 1 == field) return sized ? 1 : number;
        if (sized) CHECK(take_bytes(&row, number, &skipped));
    }
    return 0;
}

static bool barrier_has_parties(struct slice row)
{
    enum { PRESENT = 8 };
    return field_of(row, PRESENT);
}

static bool breaker_is_open_or_configured(struct slice row)
{
    enum { STATE = 2, WINDOW = 7, PERCENT, REQUESTS, OPEN_FOR, PROBES, CONSECUTIVE = 20 };
    static const uint64_t initial[][2] = {{STATE, 1},        {WINDOW, 10000}, {PERCENT, 50},   {REQUESTS, 20},
                                          {OPEN_FOR, 30000}, {PROBES, 3},     {CONSECUTIVE, 0}};
    for (size_t i = 0; i < sizeof initial / sizeof *initial; i++)
        if (field_of(row, initial[i][0]) != initial[i][1]) return true;
    return false;
}

static bool commit_awaits_participants(struct slice row)
{
    enum { MISSING = 4 };
    return field_of(row, MISSING);
}

static bool election_has_leader(struct slice row)
{
    enum { LEADER = 1 };
    return field_of(row, LEADER);
}

static bool group_is_configured(struct slice row)
{
    enum { CONFIG = 1 };
    return field_of(row, CONFIG);
}

/* Any other lease belongs to a node, or to an object that counts. */
static bool lease_is_explicit(struct slice row)
{
    enum { KIND = 4 };
    return field_of(row, KIND) == LEASE_NAMED;
}

/* A bucket refills without a write, so one that will soon be idle must not count. */
static bool limit_refills_slowly(struct slice row)
{
    enum { RATE = 2, USED_LOW = 8, USED_HIGH = 11, SLOW_MS = 3600 * 1000 };
    return field_of(row, USED_HIGH) || field_of(row, USED_LOW) / SLOW_MS > field_of(row, RATE);
}

/* A cooldown can keep a lock without holders from eviction for a year. */
static bool lock_is_delayed(struct slice row)
{
    enum { DELAY = 8 };
    return field_of(row, DELAY);
}

static bool once_has_begun(struct slice row)
{
    enum { STATE = 2, OPEN = 1 };
    return field_of(row, STATE) > OPEN;
}

static bool queue_has_settings_or_tasks(struct slice row)
{
    enum { CONFIG = 1, BYTES = 70 };
    return field_of(row, CONFIG) || field_of(row, BYTES);
}

const struct storage_space storage_spaces[] = {
    {"/barriers/", barrier_has_parties, .kind = KEY_BARRIER, .uses_reserve = true},
    {"/breakers/", breaker_is_open_or_configured, .kind = KEY_BREAKER},
    {"/commits/", commit_awaits_participants, .kind = KEY_COMMIT},
    {"/counters/", .kind = KEY_COUNTER},
    {"/elections/", election_has_leader, .kind = KEY_ELECTION, .parts = {KEY_CANDIDATE},
     .uses_reserve = true},
    {"/groups/", group_is_configured, .kind = KEY_GROUP,
     .parts = {KEY_MEMBER, KEY_MEMBER_PAST, KEY_SHARD, KEY_BROADCAST, KEY_BROADCAST_ACK},
     .uses_reserve = true},
    {"/guards/", .kind = KEY_GUARD},
    {"/kv/", .kind = KEY_KEY, .counts_itself = true},
    {"/latches/", .kind = KEY_LATCH},
    {"/leases/", lease_is_explicit, .kind = KEY_LEASE, .parts = {KEY_ON_EXPIRE}, .uses_reserve = true,
     .numbered = true},
    {"/limits/", limit_refills_slowly, .kind = KEY_LIMIT, .uses_reserve = true},
    {"/locks/", lock_is_delayed, .kind = KEY_LOCK, .parts = {KEY_LOCK_HOLDER, KEY_LOCK_WAITER},
     .uses_reserve = true},
    {"/once/", once_has_begun, .kind = KEY_ONCE},
    {"/queues/", queue_has_settings_or_tasks, .kind = KEY_QUEUE, .counts_itself = true},
    {"/schedules/", .kind = KEY_SCHEDULE},
    {"/znodes/", .kind = KEY_ZNODE, .parts = {KEY_ZNODE_DATA}, .is_data = true},
    {.parent = NULL},
};

const struct storage_space *storage_space_of_path(struct slice path)
{
    for (const struct storage_space *space = storage_spaces; space->parent; space++)
        if (slice_starts_with(path, slice_text(space->parent))) return space;
    return NULL;
}

const struct storage_space *storage_space_of_row(struct slice key)
{
    for (const struct storage_space *space = storage_spaces; space->parent; space++)
        if (space->kind == key.data[0] ||
            (space->parts[0] && memchr(space->parts, key.data[0], SPACE_PARTS_MAX)))
            return space->counts_itself ? NULL : space;
    return NULL;
}

struct slice storage_row_name(const struct storage_space *space, struct slice key)
{
    struct slice rest = slice_skip(key, 1);
    return key.data[0] == space->kind || space->numbered ? rest : slice_take_until(&rest, 0);
}

/* A row without a name holds the totals of its kind. */
uint64_t storage_row_bytes(const struct storage_space *space, struct slice key, struct slice value)
{
    if (key.size == 1 || (key.data[0] == space->kind && space->in_use && !space->in_use(value))) return 0;
    return STORAGE_ROW_BYTES + key.size + value.size;
}
