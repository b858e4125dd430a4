/* A buffer that is consumed from the front. It has no memory while it is empty. */
#ifndef COORDD_API_ZOOKEEPER_FIFO_H
#define COORDD_API_ZOOKEEPER_FIFO_H

#include "base/buffer.h"

struct zk_fifo {
    struct buffer buffer; /* Append to this. */
    size_t consumed;
};

static inline struct slice zk_fifo_bytes(const struct zk_fifo *fifo)
{
    return slice_skip(buffer_slice(&fifo->buffer), fifo->consumed);
}

static inline void zk_fifo_free(struct zk_fifo *fifo)
{
    buffer_free(&fifo->buffer);
    fifo->consumed = 0;
}

static inline void zk_fifo_consume(struct zk_fifo *fifo, size_t size)
{
    struct buffer rest = {0};
    fifo->consumed += size;
    if (fifo->consumed < fifo->buffer.size - fifo->consumed) return;
    buffer_add_slice(&rest, zk_fifo_bytes(fifo));
    zk_fifo_free(fifo);
    fifo->buffer = rest;
}

#endif
