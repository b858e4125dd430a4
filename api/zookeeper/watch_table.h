/* The watches of one API thread, by path and by connection. */
#ifndef COORDD_API_ZOOKEEPER_WATCH_TABLE_H
#define COORDD_API_ZOOKEEPER_WATCH_TABLE_H

#include "base/chain.h"
#include "base/map.h"
#include "base/slice.h"

/* Set `seed` to a random number, and zero the rest. */
struct zk_watch_table {
    struct map topics; /* chains of paths, by hash */
    uint64_t seed;
    size_t count, recursive_count;
};

/* The watches of one connection. A struct of zeroes is empty. */
struct zk_watcher {
    struct map watches; /* by the address of their topic */
    size_t bytes, recursive_count;
};

/* A connection has up to two of these for a path: a recursive one, and one for all other kinds. */
struct zk_watch {
    CHAIN_LINK(zk_watch) link;
    struct zk_topic *topic;
    struct zk_watcher *watcher;
    unsigned kinds; /* enum zk_watch_kind; 0 until the request that sets the watch has its reply */
};

/* A connection may take only as much memory as it leaves to the others. */
bool zk_watch_has_capacity(const struct zk_watcher *watcher);
struct zk_watch *zk_watch_find(const struct zk_watch_table *table, const struct zk_watcher *watcher,
                               struct slice path, bool recursive);
/* Finds the watch, or creates it without kinds. */
struct zk_watch *zk_watch_enter(struct zk_watch_table *table, struct zk_watcher *watcher, struct slice path,
                                bool recursive);
/* Clears these kinds, and frees the watch if it has no others. `watch` may be NULL. */
void zk_watch_clear(struct zk_watch_table *table, struct zk_watch *watch, unsigned kinds);
void zk_watcher_free(struct zk_watch_table *table, struct zk_watcher *watcher);

/* Visits the watches of the path, and the recursive ones of the path and its ancestors. If `only` is not NULL, it
 * visits only those of that connection. `visit` may free the watch that it gets, unless that is recursive. */
void zk_watch_visit(const struct zk_watch_table *table, const struct zk_watcher *only, struct slice path,
                    void (*visit)(struct zk_watch *watch, void *context), void *context);

#endif
