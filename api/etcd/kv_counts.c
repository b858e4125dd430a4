/* The counts of the ranges that clients are paging through.
 *
 * Each page reports the number of keys up to the end of the range, so counting them for every page would take
 * quadratic time. The state at a revision never changes, which allows a later page to subtract the keys in
 * between from the count of an earlier one. All API threads share these counts. */
#include "api/etcd/kv_internal.h"

#include "coord/store/key.h"

#include <pthread.h>

enum { COUNTS_MAX = 128 };

struct entry {
    uint64_t revision, count;
    uint64_t used; /* the value of `uses` when the entry was last written */
    struct long_key from, to;
    size_t prefix_size; /* The prefix is the start of `from`. */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct entry entries[COUNTS_MAX];
static uint64_t uses;

/* An equal prefix ensures that the client may also read the keys in between. Of several clients that page
 * through the same range, each finds the closest count. */
static struct entry *closest_before(const struct kv_range_args *range)
{
    struct entry *best = NULL;
    for (struct entry *entry = entries; entry < entries + COUNTS_MAX; entry++) {
        struct slice from = long_key_slice(&entry->from);
        if (entry->revision != range->at || !slice_equal(long_key_slice(&entry->to), range->to) ||
            !slice_equal(slice_of(from.data, entry->prefix_size), range->prefix) ||
            slice_compare(from, range->from) > 0)
            continue;
        if (!best || slice_compare(from, long_key_slice(&best->from)) > 0) best = entry;
    }
    return best;
}

static struct entry *least_recently_used(void)
{
    struct entry *oldest = entries;
    for (struct entry *entry = entries; entry < entries + COUNTS_MAX; entry++)
        if (entry->used < oldest->used) oldest = entry;
    return oldest;
}

void etcd_count_remember(const struct kv_range_args *range, uint64_t count)
{
    pthread_mutex_lock(&mutex);
    struct entry *entry = closest_before(range);
    if (!entry) entry = least_recently_used();
    *entry = (struct entry){
        .revision = range->at, .count = count, .used = ++uses, .prefix_size = range->prefix.size};
    long_key_bytes(&entry->from, range->from);
    long_key_bytes(&entry->to, range->to);
    pthread_mutex_unlock(&mutex);
}

bool etcd_count_recall(const struct kv_range_args *range, struct arena *arena, struct known_count *known)
{
    if (range->to.size && slice_compare(range->from, range->to) >= 0) return false;
    pthread_mutex_lock(&mutex);
    const struct entry *entry = closest_before(range);
    if (entry) *known = (struct known_count){arena_copy(arena, long_key_slice(&entry->from)), entry->count};
    pthread_mutex_unlock(&mutex);
    return entry != NULL;
}
