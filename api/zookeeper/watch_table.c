/* See watch_table.h. */
#include "api/zookeeper/watch_table.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/resource.h"

/* These include the slots in the maps and the allocator's overhead. */
enum { WATCH_BYTES = 80, TOPIC_BYTES = 96 };

struct zk_topic {
    struct zk_topic *next; /* with the same key */
    CHAIN(, zk_watch) watches;
    uint64_t key;
    uint32_t size;
    bool recursive;
    uint8_t path[];
};

static uint64_t key_of(uint64_t hash)
{
    return hash ? hash : 1;
}

static struct zk_topic *find_topic(const struct zk_watch_table *table, uint64_t hash, struct slice path,
                                   bool recursive)
{
    struct zk_topic *topic = map_get(&table->topics, key_of(hash));
    while (topic && (topic->recursive != recursive || !slice_equal(path, slice_of(topic->path, topic->size))))
        topic = topic->next;
    return topic;
}

static struct zk_topic *enter_topic(struct zk_watch_table *table, struct slice path, bool recursive)
{
    uint64_t hash = hash_bytes(table->seed, path);
    struct zk_topic *topic = find_topic(table, hash, path, recursive);
    if (topic) return topic;
    topic = memory_new(sizeof *topic + path.size);
    topic->key = key_of(hash);
    topic->next = map_get(&table->topics, topic->key);
    topic->size = (uint32_t)path.size;
    topic->recursive = recursive;
    memcpy(topic->path, path.data, path.size);
    map_put(&table->topics, topic->key, topic);
    resource_reserve(RESOURCE_ZOOKEEPER_WATCHES, TOPIC_BYTES + path.size);
    return topic;
}

static void free_topic(struct zk_watch_table *table, struct zk_topic *topic)
{
    struct zk_topic *first = map_remove(&table->topics, topic->key), **place = &first;
    while (*place != topic) place = &(*place)->next;
    *place = topic->next;
    if (first) map_put(&table->topics, topic->key, first);
    if (!table->topics.count) map_free(&table->topics);
    resource_release(RESOURCE_ZOOKEEPER_WATCHES, TOPIC_BYTES + topic->size);
    free(topic);
}

bool zk_watch_has_capacity(const struct zk_watcher *watcher)
{
    return resource_fits(RESOURCE_ZOOKEEPER_WATCHES, watcher->bytes + 1);
}

struct zk_watch *zk_watch_find(const struct zk_watch_table *table, const struct zk_watcher *watcher,
                               struct slice path, bool recursive)
{
    const struct zk_topic *topic = find_topic(table, hash_bytes(table->seed, path), path, recursive);
    return topic ? map_get(&watcher->watches, (uintptr_t)topic) : NULL;
}

struct zk_watch *zk_watch_enter(struct zk_watch_table *table, struct zk_watcher *watcher, struct slice path,
                                bool recursive)
{
    struct zk_topic *topic = enter_topic(table, path, recursive);
    struct zk_watch *watch = map_get(&watcher->watches, (uintptr_t)topic);
    if (watch) return watch;
    watch = memory_new(sizeof *watch);
    *watch = (struct zk_watch){.topic = topic, .watcher = watcher};
    CHAIN_APPEND(&topic->watches, watch, link);
    map_put(&watcher->watches, (uintptr_t)topic, watch);
    table->count++;
    table->recursive_count += recursive;
    resource_reserve(RESOURCE_ZOOKEEPER_WATCHES, WATCH_BYTES);
    watcher->recursive_count += recursive;
    watcher->bytes += WATCH_BYTES + TOPIC_BYTES + path.size;
    return watch;
}

static void free_watch(struct zk_watch_table *table, struct zk_watch *watch)
{
    struct zk_topic *topic = watch->topic;
    table->count--;
    table->recursive_count -= topic->recursive;
    resource_release(RESOURCE_ZOOKEEPER_WATCHES, WATCH_BYTES);
    watch->watcher->recursive_count -= topic->recursive;
    watch->watcher->bytes -= WATCH_BYTES + TOPIC_BYTES + topic->size;
    CHAIN_REMOVE(&topic->watches, watch, link);
    if (!topic->watches.first) free_topic(table, topic);
    free(watch);
}

void zk_watch_clear(struct zk_watch_table *table, struct zk_watch *watch, unsigned kinds)
{
    if (!watch) return;
    watch->kinds &= ~kinds;
    if (watch->kinds) return;
    struct map *watches = &watch->watcher->watches;
    map_remove(watches, (uintptr_t)watch->topic);
    if (!watches->count) map_free(watches);
    free_watch(table, watch);
}

void zk_watcher_free(struct zk_watch_table *table, struct zk_watcher *watcher)
{
    for (size_t i = 0; i < watcher->watches.capacity; i++)
        if (watcher->watches.slots[i].key) free_watch(table, watcher->watches.slots[i].value);
    map_free(&watcher->watches);
    CHECK(!watcher->bytes);
}

static void visit_topic(const struct zk_topic *topic, const struct zk_watcher *only,
                        void (*visit)(struct zk_watch *watch, void *context), void *context)
{
    if (!topic) return;
    if (only) {
        struct zk_watch *watch = map_get(&only->watches, (uintptr_t)topic);
        if (watch) visit(watch, context);
    } else {
        CHAIN_EACH (watch, &topic->watches, link) visit(watch, context);
    }
}

void zk_watch_visit(const struct zk_watch_table *table, const struct zk_watcher *only, struct slice path,
                    void (*visit)(struct zk_watch *watch, void *context), void *context)
{
    if (!table->count) return;
    visit_topic(find_topic(table, hash_bytes(table->seed, path), path, false), only, visit, context);
    if (!(only ? only->recursive_count : table->recursive_count)) return;
    uint64_t hash = table->seed;
    for (size_t size = 1; size <= path.size; size++) {
        hash = hash_byte(hash, path.data[size - 1]);
        if (size == 1 || size == path.size || path.data[size] == '/')
            visit_topic(find_topic(table, hash, slice_of(path.data, size), true), only, visit, context);
    }
}
