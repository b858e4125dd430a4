/* Runs the requests of a session. A request that fails has changed nothing. */
#ifndef COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_REQUEST_H
#define COORDD_COORD_PRIMITIVE_ZNODE_ZNODE_REQUEST_H

#include "coord/primitive/znode/znode_tree.h"

struct znode_run {
    struct apply *apply;
    const struct znode_call *call;
    struct znode_tree tree;
};

/* --- znode_rights.c --- */
bool znode_acl_permits(const struct znode_run *run, const struct znode *znode, uint64_t permissions);
bool znode_policy_permits(const struct apply *apply, enum may may, struct slice path);
/* Whether the caller may learn that the znode exists, because it may read it or has rights below it. */
bool znode_policy_reveals(const struct apply *apply, struct slice path);

/* --- znode_write.c and znode_read.c: one request without parts --- */
enum znode_error znode_write_one(struct znode_run *run, const struct znode_request *request,
                                 struct znode_reply *reply);
enum znode_error znode_read_one(struct znode_run *run, const struct znode_request *request,
                                struct znode_reply *reply);

static inline const struct znode_stat *znode_stat_copy(struct arena *arena, const struct znode *znode)
{
    return memcpy(arena_alloc(arena, sizeof znode->stat), &znode->stat, sizeof znode->stat);
}

/* --- znode_call.c --- */
extern const struct record znode_call_record, znode_result_record, znode_stat_record;
void znode_write(struct apply *apply, const void *arguments);
void znode_release(struct apply *apply, const void *arguments);
void znode_read(struct apply *apply, const void *arguments);
void znode_call_touches(struct footprint *footprint, const void *arguments);

#endif
