/* Deletes finished tasks after a write has taken their space. Each step takes them from the queue that has
 * the most, so a busy queue does not displace the few results of another one. */
#include "coord/primitive/usage/usage.h"

#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/transitions/task_retention.h"
#include "coord/thresholds.h"

enum {
    SLACK_DIVISOR = 32 /* This part of the quota is freed too, so that most writes need no eviction. */
};

struct search {
    struct slice largest; /* the name of the queue with the most evictable bytes, or empty */
    struct slice next;    /* the first queue that was not inspected, or empty */
};

static struct search search_queues(struct apply *apply, struct list ranges, struct slice first)
{
    const struct path_range queues = {access_path(apply->arena, "/queues/", first), SLICE("/queues0")};
    struct search search = {0};
    uint64_t most = 0, inspected = 0;
    for (size_t i = 0; i < ranges.count; i++) {
        struct path_range rest = range_intersection(((const struct path_range *)ranges.items)[i], queues);
        for (struct slice path; (path = usage_first_path(apply, rest)).size;
             rest.from = range_of_path(apply->arena, path).to) {
            struct queue queue;
            queue_load(&queue, apply, slice_skip(path, strlen("/queues/")));
            budget_move(apply, MOVED_ROW_MIN);
            if (inspected++ == thresholds.eviction_queues) return (struct search){search.largest, queue.name};
            if (queue.saved_evictable <= most) continue;
            most = queue.saved_evictable;
            search.largest = queue.name;
        }
    }
    return search;
}

static uint64_t surplus_of(const struct storage_quota_use *use)
{
    uint64_t goal = use->max_bytes - use->max_bytes / SLACK_DIVISOR;
    return use->evictable && use->bytes > goal ? use->bytes - goal : 0;
}

/* Returns false if no queue from *first on has evictable tasks. */
static bool evict_some(struct apply *apply, const struct quota_row *row, uint64_t bytes, struct slice *first)
{
    struct search search = search_queues(apply, quota_ranges(apply->arena, row->paths), *first);
    struct queue queue;
    if (!search.largest.size) {
        *first = search.next;
        return first->size > 0;
    }
    queue_load(&queue, apply, search.largest);
    task_usage_evict(&queue, bytes);
    queue_save(&queue);
    return true;
}

/* Two names do not fit into a tag, so the position has a row. */
void quota_evict(struct apply *apply, struct slice name)
{
    struct quota_row row;
    struct long_key key;
    struct slice first = SLICE("");
    long_key_of(&key, KEY_USAGE);
    long_key_byte(&key, USAGE_EVICT);
    struct slice position = long_key_bytes(&key, name);
    first = rows_get(apply->rows, position, &first) ? arena_copy(apply->arena, first) : SLICE("");
    rows_delete(apply->rows, position);
    if (!quota_row_get(apply, name, &row)) return;
    struct storage_quota_use use = quota_use_of(apply->rows, name);
    bool continues = use.evicting && surplus_of(&use) && evict_some(apply, &row, surplus_of(&use), &first);
    use = quota_use_of(apply->rows, name);
    use.evicting = continues && surplus_of(&use);
    quota_use_put(apply->rows, &use);
    if (!use.evicting) return;
    rows_put(apply->rows, position, first);
    work_defer(apply, USAGE_CODE, slice_skip(position, 1));
}
