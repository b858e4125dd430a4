/* watch.keys is the stream behind the watches of the etcd API. It has no HTTP route. It differs from the
 * operation `watch` in these rules:
 *
 * - It selects a range of keys.
 * - It may start after a revision that the node has not applied yet.
 * - It cannot start before the compaction mark (kv.compact). The mark does not affect an open stream.
 * - It can start below the floor of the history if none of the trimmed events can have concerned it. The
 *   history also holds the events of locks and tasks, which must not cost a watcher of keys its position. */
#ifndef COORDD_COORD_PRIMITIVE_WATCH_KEYS_H
#define COORDD_COORD_PRIMITIVE_WATCH_KEYS_H

#include "coord/watch/watch.h"

#define WATCH_KEYS_PATH "/kv/"

enum { WATCH_KEYS_CODE = 121 };

struct watch_keys_args {
    /* If `key` is set, it is the only key. Otherwise the keys are in [from, to) and start with `prefix`. An
     * empty `to` means that the range has no end. */
    struct slice key, prefix, from, to;
    bool no_puts, no_deletes;
};
extern const struct record watch_keys_args_record;
void watch_keys(struct arena *arena, const void *arguments, struct watch_request *request);

#endif
