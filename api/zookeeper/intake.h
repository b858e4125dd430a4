/* Turns the frames of a connection into its queue of requests.
 *
 * Some clients restore all of their watches in one setWatches, so it may have any size. Each watch becomes a separate
 * request as soon as its bytes have arrived. The setWatches itself follows them, and only gets the reply. */
#ifndef COORDD_API_ZOOKEEPER_INTAKE_H
#define COORDD_API_ZOOKEEPER_INTAKE_H

#include "api/zookeeper/fifo.h"
#include "api/zookeeper/framer.h"

/* The setWatches that is arriving. A struct of zeroes is ready for use. The owner frees `unparsed`. */
struct zk_intake {
    struct zk_fifo unparsed;
    int64_t zxid;
    int32_t xid;
    int32_t lists, begun_lists; /* Both are 0 while no setWatches is arriving. */
    int32_t paths;              /* that remain in the current list */
};

/* Takes what zk_framer_next has returned. `ends` is false if more of the frame follows. Returns false after a
 * malformed setWatches. The connection must then end, because clients ignore the reply to that request. */
bool zk_intake_add(struct zk_intake *intake, enum zk_framing framing, struct slice bytes, bool ends,
                   struct buffer *queue);

#endif
