/* Who watches a path: found by a hash of the path, and of its beginnings of those lengths that anybody has
 * asked for. Ranges are in an interval tree. The cost does not depend on how many watch other things. */
#include "base/check.h"
#include "base/hash.h"
#include "base/memory.h"
#include "coord/gap/gap_denial.h"
#include "coordd/watch/watch_internal.h"

static uint64_t hash_of(const struct watch_scope *scope)
{
    uint64_t hash = hash_byte(hash_bytes(HASH_BEGIN, scope->path), scope->prefix);
    hash = hash_bytes(hash_bytes(hash, scope->from), scope->to);
    return hash ? hash : 1;
}

static void count_length(struct topics *topics, size_t length, int change)
{
    CHECK(length <= EVENT_PATH_MAX);
    bool had = topics->lengths[length] > 0;
    topics->lengths[length] += (uint32_t)change;
    if (had == (topics->lengths[length] > 0)) return;
    size_t at = 0;
    while (at < topics->used_count && topics->used[at] < length) at++;
    uint16_t *place = &topics->used[at];
    if (had) {
        memmove(place, place + 1, (--topics->used_count - at) * sizeof *place);
    } else {
        memmove(place + 1, place, (topics->used_count++ - at) * sizeof *place);
        *place = (uint16_t)length;
    }
}

static bool same_types(const struct topic *topic, struct list types)
{
    const struct slice *wanted = types.items;
    if (topic->type_count != types.count) return false;
    for (size_t i = 0; i < types.count; i++)
        if (!slice_equal(topic->types[i], wanted[i])) return false;
    return true;
}

static bool same_scope(const struct topic *topic, const struct watch_scope *scope)
{
    return topic->prefix == scope->prefix && slice_equal(topic->path, scope->path) &&
           slice_equal(topic->range.from, scope->from) && slice_equal(topic->range.to, scope->to);
}

static struct slice copy_to(uint8_t **at, struct slice bytes)
{
    struct slice copy = slice_of(*at, bytes.size);
    if (bytes.size) memcpy(*at, bytes.data, bytes.size);
    *at += bytes.size;
    return copy;
}

static struct topic *topic_new(const struct watch_scope *scope, struct list types, struct reader *reader)
{
    size_t bytes = scope->path.size + scope->from.size + scope->to.size;
    const struct slice *wanted = types.items;
    for (size_t i = 0; i < types.count; i++) bytes += wanted[i].size;
    struct topic *topic = memory_new(sizeof *topic + types.count * sizeof(struct slice) + bytes);
    topic->types = (struct slice *)(void *)(topic + 1);
    uint8_t *at = (uint8_t *)(topic->types + types.count);
    topic->path = copy_to(&at, scope->path);
    topic->range.from = copy_to(&at, scope->from);
    topic->range.to = copy_to(&at, scope->to);
    topic->type_count = types.count;
    for (size_t i = 0; i < types.count; i++) topic->types[i] = copy_to(&at, wanted[i]);
    topic->prefix = scope->prefix;
    topic->reader = reader;
    return topic;
}

void topics_show(struct topics *topics, struct topic *topic)
{
    topic->next = map_get(&topics->by_hash, topic->hash);
    map_put(&topics->by_hash, topic->hash, topic);
    if (topic->range.to.size)
        ranges_add(&topics->ranges, &topic->range);
    else if (topic->prefix)
        count_length(topics, topic->path.size, 1);
    else if (topic->path.size <= EVENT_PATH_MAX)
        topics->exact_lengths[topic->path.size]++;
}

void topics_hide(struct topics *topics, struct topic *topic)
{
    struct topic *first = map_get(&topics->by_hash, topic->hash), **place = &first;
    while (*place != topic) place = &(*place)->next;
    *place = topic->next;
    if (first)
        map_put(&topics->by_hash, topic->hash, first);
    else
        map_remove(&topics->by_hash, topic->hash);
    if (topic->range.to.size)
        ranges_remove(&topics->ranges, &topic->range);
    else if (topic->prefix)
        count_length(topics, topic->path.size, -1);
    else if (topic->path.size <= EVENT_PATH_MAX)
        topics->exact_lengths[topic->path.size]--;
}

struct topic *topics_hold(struct topics *topics, const struct watch_scope *scope, struct list types,
                          struct reader *reader)
{
    uint64_t hash = hash_of(scope);
    struct topic *topic = map_get(&topics->by_hash, hash);
    while (topic && !(topic->reader == reader && same_scope(topic, scope) && same_types(topic, types)))
        topic = topic->next;
    if (topic) return topic;
    topic = topic_new(scope, types, reader);
    topic->hash = hash;
    topic->serial = ++topics->serial;
    topics->count++;
    topics_show(topics, topic);
    return topic;
}

void topics_drop(struct topics *topics, struct topic *topic)
{
    if (topic->watchers.first || topic->polls.first) return;
    topics_hide(topics, topic);
    topics->count--;
    free(topic);
}

void topics_free(struct topics *topics)
{
    CHECK(topics->count == 0);
    map_free(&topics->by_hash);
}

struct found {
    const struct topics *topics;
    struct arena *arena;
    struct topic **items;
    size_t count, room;
};

static void add_found(struct found *found, struct topic *topic)
{
    if (found->count == found->room) {
        size_t room = found->room ? 2 * found->room : 8;
        struct topic **items = arena_alloc(found->arena, room * sizeof(struct topic *));
        if (found->count) memcpy(items, found->items, found->count * sizeof(struct topic *));
        found->items = items;
        found->room = room;
    }
    found->items[found->count++] = topic;
}

static void collect_range(void *found, struct range *range)
{
    add_found(found, CONTAINER_OF(range, struct topic, range));
}

static void collect(struct found *found, uint64_t hash, struct slice path, bool prefix)
{
    hash = hash_byte(hash, prefix);
    for (struct topic *topic = map_get(&found->topics->by_hash, hash ? hash : 1); topic; topic = topic->next)
        if (topic->prefix == prefix && !topic->range.to.size && slice_equal(topic->path, path))
            add_found(found, topic);
}

struct topic **topics_of(const struct topics *topics, struct slice path, struct arena *arena, size_t *count)
{
    struct found found = {.topics = topics, .arena = arena};
    uint64_t hash = HASH_BEGIN;
    size_t hashed = 0;
    for (size_t i = 0; i < topics->used_count && topics->used[i] <= path.size; i++) {
        while (hashed < topics->used[i]) hash = hash_byte(hash, path.data[hashed++]);
        collect(&found, hash, slice_of(path.data, hashed), true);
    }
    if (path.size <= EVENT_PATH_MAX && topics->exact_lengths[path.size])
        collect(&found, hash_bytes(hash, slice_skip(path, hashed)), path, false);
    ranges_find(&topics->ranges, path, collect_range, &found);
    *count = found.count;
    return found.items;
}

bool topic_wants(const struct topic *topic, const struct event *event)
{
    if (!reader_sees(topic->reader, event->path)) return false;
    if (topic->prefix && topic->reader && gap_hides_from_prefix(topic->reader->gap, event->path))
        return false;
    for (size_t i = 0; i < topic->type_count; i++)
        if (slice_is(topic->types[i], event->kind->name)) return true;
    return !topic->type_count;
}
