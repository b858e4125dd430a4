#include "coord/primitive/group/rows/heartbeats_members.h"

#include "base/hash.h"
#include "base/memory.h"
#include "coord/primitive/group/rows/heartbeats_bytes.h"
#include "coord/primitive/group/rows/heartbeats_state.h"
#include "coord/primitive/group/rows/ranking.h"
#include "coord/primitive/group/rows/rendezvous.h"

uint64_t heartbeats_hash(struct slice group, struct slice id)
{
    uint64_t hashed = hash_bytes(hash_byte(hash_bytes(HASH_BEGIN, group), 0), id);
    return hashed ? hashed : 1;
}

struct live_group *heartbeats_find_group(const struct heartbeats *heartbeats, struct slice group)
{
    struct live_group *live_group =
        map_get(&heartbeats->live_groups, heartbeats_hash(group, slice_of(NULL, 0)));
    while (live_group && !slice_equal(live_group->member_list.group, group)) live_group = live_group->next;
    return live_group;
}

static struct live_group *add_live_group(struct heartbeats *heartbeats, struct slice group)
{
    uint64_t hashed = heartbeats_hash(group, slice_of(NULL, 0));
    struct live_group *live_group = memory_new(sizeof *live_group + group.size);
    uint8_t *name = (uint8_t *)(live_group + 1);
    memcpy(name, group.data, group.size);
    live_group->member_list.group = slice_of(name, group.size);
    live_group->next = map_get(&heartbeats->live_groups, hashed);
    map_put(&heartbeats->live_groups, hashed, live_group);
    CHAIN_APPEND(&heartbeats->groups, live_group, link);
    heartbeats->bytes += live_group_bytes(live_group);
    return live_group;
}

static void free_live_group(struct heartbeats *heartbeats, struct live_group_chain *chain,
                            struct live_group *live_group)
{
    CHAIN_REMOVE(chain, live_group, link);
    heartbeats->bytes -= live_group_bytes(live_group);
    free(live_group->seats);
    free(live_group);
}

static void drop_live_group(struct heartbeats *heartbeats, struct live_group *live_group)
{
    uint64_t hashed = heartbeats_hash(live_group->member_list.group, slice_of(NULL, 0));
    struct live_group *first = map_remove(&heartbeats->live_groups, hashed), *left = NULL;
    for (struct live_group *next; first; first = next) {
        next = first->next;
        if (first == live_group) continue;
        first->next = left;
        left = first;
    }
    if (left) map_put(&heartbeats->live_groups, hashed, left);
    free_live_group(heartbeats, &heartbeats->groups, live_group);
}

static void exchange(struct live_group *live_group, size_t a, size_t b)
{
    struct seat first = live_group->seats[a];
    live_group->seats[a] = live_group->seats[b];
    live_group->seats[b] = first;
    heartbeat_at(live_group, a)->place = (uint32_t)a;
    heartbeat_at(live_group, b)->place = (uint32_t)b;
}

/* Moves the seat one standing at a time, by exchanging it with the seat at each border. */
static void set_standing(struct live_group *live_group, struct heartbeat *heartbeat, enum standing standing)
{
    struct member_status *member_status = &heartbeat->member_status;
    size_t *ends = live_group->member_list.ends;
    for (; member_status->standing < standing; member_status->standing++)
        exchange(live_group, heartbeat->place, --ends[member_status->standing]);
    for (; member_status->standing > standing; member_status->standing--)
        exchange(live_group, heartbeat->place, ends[member_status->standing - 1]++);
}

static void enter_live_group(struct heartbeats *heartbeats, struct live_group *live_group,
                             struct heartbeat *heartbeat)
{
    struct member_list *member_list = &live_group->member_list;
    if (member_list->count == live_group->capacity) {
        heartbeats->bytes -= live_group_bytes(live_group);
        live_group->capacity = live_group->capacity ? live_group->capacity * 2 : 1;
        heartbeats->bytes += live_group_bytes(live_group);
        live_group->seats = memory_resize(live_group->seats, live_group->capacity * sizeof(struct seat));
        member_list->seats = live_group->seats;
    }
    heartbeat->live_group = live_group;
    heartbeat->member_status.standing = STANDING_EXCLUDED;
    heartbeat->place = (uint32_t)member_list->count++;
    live_group->seats[heartbeat->place] = (struct seat){
        .status = &heartbeat->member_status, .begun = group_draw_begin(heartbeat->member_status.id)};
    member_list->ends[STANDING_EXCLUDED]++;
}

static void leave_live_group(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    struct live_group *live_group = heartbeat->live_group;
    set_standing(live_group, heartbeat, STANDING_EXCLUDED);
    exchange(live_group, heartbeat->place, --live_group->member_list.count);
    live_group->member_list.ends[STANDING_EXCLUDED]--;
    if (!live_group->member_list.count) drop_live_group(heartbeats, live_group);
}

static bool is_named(const struct heartbeat *heartbeat, struct slice group, struct slice id)
{
    return slice_equal(heartbeat->member_status.id, id) &&
           slice_equal(heartbeat->live_group->member_list.group, group);
}

struct heartbeat *heartbeats_find(const struct heartbeats *heartbeats, struct slice group, struct slice id)
{
    struct heartbeat *heartbeat = map_get(&heartbeats->by_name, heartbeats_hash(group, id));
    while (heartbeat && !is_named(heartbeat, group, id)) heartbeat = heartbeat->next;
    return heartbeat;
}

static void unname(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    uint64_t hashed = heartbeats_hash(heartbeat->live_group->member_list.group, heartbeat->member_status.id);
    struct heartbeat *first = map_remove(&heartbeats->by_name, hashed), *left = NULL;
    for (struct heartbeat *next; first; first = next) {
        next = first->next;
        if (first == heartbeat) continue;
        first->next = left;
        left = first;
    }
    if (left) map_put(&heartbeats->by_name, hashed, left);
}

void trial_forget_reporters(struct trial *trial)
{
    for (size_t i = 0; i < trial->reporters.capacity; i++) free(trial->reporters.slots[i].value);
    map_free(&trial->reporters);
}

void heartbeat_acquit(struct heartbeat *heartbeat)
{
    if (heartbeat->trial) trial_forget_reporters(heartbeat->trial);
    free(heartbeat->trial);
    heartbeat->trial = NULL;
}

static void free_beat(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    heartbeats->bytes -= heartbeat->bytes;
    heartbeat_acquit(heartbeat);
    free((void *)heartbeat->member_status.metrics.data);
    free((void *)heartbeat->member_status.health_reason.data);
    free(heartbeat->text);
    free(heartbeat);
}

void heartbeats_forget(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    heartbeat_want_no_more(heartbeats, heartbeat, ~0u);
    heap_remove(&heartbeats->deadlines, &heartbeat->deadline);
    if (heartbeat->member_status.lease) map_remove(&heartbeats->by_lease, heartbeat->member_status.lease);
    unname(heartbeats, heartbeat);
    leave_live_group(heartbeats, heartbeat);
    free_beat(heartbeats, heartbeat);
}

static struct slice place_text(uint8_t **at, struct slice text)
{
    struct slice placed = slice_of(*at, text.size);
    if (text.size) memcpy(*at, text.data, text.size);
    *at += text.size;
    return placed;
}

static void set_text(struct heartbeat *heartbeat, const struct member *member)
{
    struct member_status *member_status = &heartbeat->member_status;
    const struct slice *tags = member->tags.items;
    size_t size = member->id.size + member->zone.size + member->address.size + member->version.size;
    uint64_t *hashes = memory_new(member->tags.count * sizeof *hashes + size);
    uint8_t *at = (uint8_t *)(hashes + member->tags.count);
    for (size_t i = 0; i < member->tags.count; i++) hashes[i] = hash_bytes(HASH_BEGIN, tags[i]);
    member_status->tag_hashes = (struct list){hashes, member->tags.count};
    member_status->version = place_text(&at, member->version);
    member_status->id = place_text(&at, member->id);
    member_status->zone = place_text(&at, member->zone);
    member_status->address = place_text(&at, member->address);
    free(heartbeat->text);
    heartbeat->text = hashes;
}

static void set_lease(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t lease)
{
    if (lease == heartbeat->member_status.lease) return;
    if (heartbeat->member_status.lease) map_remove(&heartbeats->by_lease, heartbeat->member_status.lease);
    if (lease) map_put(&heartbeats->by_lease, lease, heartbeat);
    heartbeat->member_status.lease = lease;
}

static struct heartbeat *add(struct heartbeats *heartbeats, struct live_group *live_group,
                             const struct member *member)
{
    struct heartbeat *heartbeat = memory_new(sizeof *heartbeat);
    uint64_t hashed = heartbeats_hash(live_group->member_list.group, member->id);
    set_text(heartbeat, member);
    heartbeat->next = map_get(&heartbeats->by_name, hashed);
    map_put(&heartbeats->by_name, hashed, heartbeat);
    enter_live_group(heartbeats, live_group, heartbeat);
    return heartbeat;
}

struct heartbeat *heartbeats_store(struct heartbeats *heartbeats, const struct group *group,
                                   const struct member *member)
{
    struct heartbeat *heartbeat = heartbeats_find(heartbeats, group->name, member->id);
    struct live_group *live_group =
        heartbeat ? heartbeat->live_group : heartbeats_find_group(heartbeats, group->name);
    if (!live_group) {
        live_group = add_live_group(heartbeats, group->name);
        live_group->member_list.config = group->config;
    }
    if (heartbeat)
        set_text(heartbeat, member);
    else
        heartbeat = add(heartbeats, live_group, member);
    struct member_status *member_status = &heartbeat->member_status;
    set_lease(heartbeats, heartbeat, member->lease);
    member_status->weight = live_group->seats[heartbeat->place].weight = member->weight;
    if (member->weight > live_group->member_list.weight_most)
        live_group->member_list.weight_most = member->weight;
    member_status->state = (uint8_t)member->state;
    member_status->ttl_ms = member->ttl_ms;
    member_status->logged_health = (uint8_t)(member->stalled ? HEALTH_STALLED : member->health);
    member_status->draining = member->draining;
    set_standing(live_group, heartbeat, member_standing(member, group->apply->time_ms));
    return heartbeat;
}

bool heartbeats_free_forgotten(struct heartbeats *heartbeats, size_t max)
{
    for (struct live_group *live_group; max && (live_group = heartbeats->forgotten.first); max--) {
        free_beat(heartbeats, heartbeat_at(live_group, --live_group->member_list.count));
        if (!live_group->member_list.count) free_live_group(heartbeats, &heartbeats->forgotten, live_group);
    }
    return !heartbeats->forgotten.first;
}

void heartbeats_forget_all(struct heartbeats *heartbeats)
{
    CHAIN_SPLICE(&heartbeats->forgotten, &heartbeats->groups, link);
    map_free(&heartbeats->live_groups);
    map_free(&heartbeats->by_name);
    map_free(&heartbeats->by_lease);
    heap_free(&heartbeats->deadlines);
    heartbeats->wanting = (struct heartbeat_chain){0};
}

const struct member_list *heartbeats_members(const struct heartbeats *heartbeats, struct slice group)
{
    const struct live_group *live_group = heartbeats_find_group(heartbeats, group);
    return live_group ? &live_group->member_list : NULL;
}

const struct member_status *heartbeats_status(const struct heartbeats *heartbeats, struct slice group,
                                              struct slice id)
{
    const struct heartbeat *heartbeat = heartbeats_find(heartbeats, group, id);
    return heartbeat ? &heartbeat->member_status : NULL;
}

uint64_t heartbeats_next_turn(struct heartbeats *heartbeats, struct slice group)
{
    struct live_group *live_group = heartbeats_find_group(heartbeats, group);
    return live_group ? live_group->turn++ : 0;
}

void heartbeats_picked(struct heartbeats *heartbeats, struct slice group, struct slice id, uint64_t served)
{
    struct heartbeat *heartbeat = heartbeats_find(heartbeats, group, id);
    if (!heartbeat) return;
    heartbeat->member_status.picks++;
    heartbeat->member_status.calls.picked++;
    if (served) heartbeat->live_group->seats[heartbeat->place].served = served;
}

size_t heartbeats_count(const struct heartbeats *heartbeats)
{
    size_t count = 0;
    CHAIN_EACH (live_group, &heartbeats->groups, link) count += live_group->member_list.count;
    return count;
}
