/* Divides the input of a connection into frames. */
#ifndef COORDD_API_ZOOKEEPER_FRAMER_H
#define COORDD_API_ZOOKEEPER_FRAMER_H

#include "base/buffer.h"

enum { ZK_FIRST_FRAME_MAX = 1024 };

/* Set `frame_max`, and zero the rest. The owner frees `partial`. */
struct zk_framer {
    struct buffer partial;
    size_t frame_max;
    size_t wanted;    /* the size that `partial` must reach */
    size_t remaining; /* bytes of an oversized frame */
    bool begun;       /* The first frame has been returned. */
};

enum zk_framing {
    ZK_FRAME_INCOMPLETE, /* The input is used up. */
    ZK_FRAME_COMPLETE,
    ZK_FRAME_OVERSIZED, /* The frame has only its xid and opcode. */
    ZK_FRAME_CONTINUED, /* These are the next bytes of an oversized frame. */
    ZK_FRAME_INVALID,   /* The frame has the four bytes that are no length. Nothing can follow. */
};

/* Consumes input up to the end of the next frame. The frame lacks its length, and is valid until the next call. */
enum zk_framing zk_framer_next(struct zk_framer *framer, struct slice *input, struct slice *frame);

#endif
