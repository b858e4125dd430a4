/* A member that has lost the others for good becomes a new cluster of one, with all that it has. */
#ifndef COORDD_SURVIVOR_H
#define COORDD_SURVIVOR_H

#include "coordd/offline/offline.h"

struct survivor_told {
    struct raft_member self; /* the new cluster's only one */
    uint64_t cluster, last;  /* last: the newest entry that it had */
};

/* `contents` are of its directory, and then what the new cluster begins with: durable when it returns true.
 * False: nothing has changed. now_ms: since 1970. */
bool survivor_goes_on(struct datadir *directory, struct datadir_contents *contents, uint64_t now_ms,
                      struct survivor_told *result, char error[OFFLINE_ERROR]);

#endif
