/* The recipe that the Lock and Election services share with clientv3's concurrency package, so that they
 * exclude each other. A contender puts the key NAME/LEASE, with the lease ID in hexadecimal, and attaches it
 * to that lease. The key with the lowest create revision under NAME/ wins.
 *
 * Invariants:
 * 1. A contender wins only if one linearizable read shows its key and no older one. The key of an expired
 *    lease is gone, so its contender cannot win.
 * 2. A contender that gives up deletes its key, unless a different request may have won with that key. The
 *    deletion has the server's authority, because the client may have lost its own.
 * 3. A contender that has waited wins only if its client may still write the key. */
#ifndef COORDD_API_ETCD_CONTENDER_H
#define COORDD_API_ETCD_CONTENDER_H

#include "api/etcd/rpc.h"
#include "coord/primitive/kv/kv_records.h"

/* The state of a Lock or Campaign RPC. */
struct contender {
    /* The service sets these. The slices must live as long as the RPC. */
    struct slice name, value;
    int64_t lease; /* If it is 0, the contender gets a lease of 60 s, which coordd does not renew. */
    void (*won)(struct rpc *rpc, const struct contender *contender, uint64_t revision);
    const char *lost; /* the error message if its key is deleted while it waits */

    struct slice prefix, key;
    uint64_t create_revision, put_revision; /* 0 until the put has succeeded */
    bool has_won;
    uint64_t won_revision; /* the revision at which its key was the oldest, or 0 */
    /* The key that it waits for. `predecessor_created` is 0 until it has seen one. */
    uint8_t *predecessor;
    size_t predecessor_size, predecessor_capacity;
    uint64_t predecessor_created;
    struct rpc_call *watches[2]; /* of its own key and of the predecessor */
};

/* rpc_state must be a struct contender, and contender_close must be the method's `close`. */
void contender_start(struct rpc *rpc);
void contender_close(struct rpc *rpc);

/* Returns NAME/ and the end of the range with that prefix, in the RPC's arena. */
struct slice contenders_prefix(struct rpc *rpc, struct slice name);
struct slice contenders_end(struct rpc *rpc, struct slice name);

#endif
