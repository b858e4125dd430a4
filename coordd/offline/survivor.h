/* Turns a node that has permanently lost the other members into a new single-node cluster with all its
 * data. */
#ifndef COORDD_SURVIVOR_H
#define COORDD_SURVIVOR_H

#include "coordd/offline/offline.h"

struct survivor_result {
    struct raft_member self; /* the only member of the new cluster */
    uint64_t cluster, last;  /* the new cluster ID; the index of the survivor's last entry */
};

/* On entry, `contents` holds the opened data of `directory`. On success, it holds the initial data of the
 * new cluster, which is durable. On failure, nothing has changed. `now_ms` is Unix time in milliseconds.
 * Unless `before` is 0, the entries from that index on are discarded; the state must not contain them. */
bool survivor_recover(struct datadir *directory, struct datadir_contents *contents, uint64_t before,
                      uint64_t now_ms, struct survivor_result *result, char error[OFFLINE_ERROR]);

#endif
