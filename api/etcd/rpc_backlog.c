/* Bounds the unsent responses of streams: for each stream, for each connection and for the node. */
#include "api/etcd/rpc_internal.h"

enum {
    TINY_BACKLOG_BYTES = 1024, /* A stream with less than this unsent always takes requests. */
    RETRY_MS = 10,
    /* Larger responses retry less often, so smaller ones get free capacity first. */
    RETRY_BYTES_PER_MS = 128 * 1024,
    RETRY_STREAMS_PER_MS = 64, /* This bounds the work for a connection with thousands of waiting streams. */
};

static size_t unsent(const struct rpc *rpc)
{
    return rpc->transport->unsent(rpc->context);
}

bool rpc_exceeds_share(const struct rpc *rpc)
{
    return rpc->account && !rpc_account_has_room(rpc->account, rpc_capacity(rpc), 0, 0);
}

/* A client that does not read keeps its responses in memory. Above half of the capacity, where such streams are
 * reset, a response must therefore fit within three quarters of it. That leaves room for requests, and for the
 * smaller responses of other streams. */
static bool has_capacity(const struct rpc *rpc, size_t bytes)
{
    size_t used = capacity_bytes_used(rpc_capacity(rpc)), unused = capacity_bytes_free(rpc_capacity(rpc));
    return used <= unused ||
           (used + RPC_RESPONSE_FACTOR * bytes <= (used + unused) / 4 * 3 && !rpc_exceeds_share(rpc));
}

/* Without capacity, each connection may still have a small amount unsent, so a client that reads keeps getting its
 * events. The limit on connections bounds the sum. */
static bool may_borrow(const struct rpc *rpc, size_t bytes)
{
    const struct rpc_account *account = rpc->account;
    if (bytes > CAPACITY_SMALL_BYTES || unsent(rpc)) return false;
    return !account || account->bytes + bytes <= CAPACITY_SMALL_BYTES ||
           (account->borrowed + bytes <= CAPACITY_SMALL_BYTES && capacity_may_overdraw(rpc_capacity(rpc)));
}

bool rpc_has_room(const struct rpc *rpc, size_t bytes)
{
    return rpc->finished || !bytes || has_capacity(rpc, bytes) || may_borrow(rpc, bytes);
}

bool rpc_wait_for_room(struct rpc *rpc, size_t bytes)
{
    rpc->awaits_room = !rpc_has_room(rpc, bytes);
    if (!rpc->awaits_room) return false;
    size_t streams = rpc->account ? rpc->account->streams : 0;
    if (unsent(rpc))
        rpc->congested = true;
    else
        rpc_set_timer(rpc, RETRY_MS + bytes / RETRY_BYTES_PER_MS + streams / RETRY_STREAMS_PER_MS);
    return true;
}

bool rpc_has_backlog(const struct rpc *rpc)
{
    size_t bytes = unsent(rpc);
    return bytes >= RPC_CONGESTED_BYTES || (bytes >= TINY_BACKLOG_BYTES && !has_capacity(rpc, 0));
}

void rpc_count_queued(struct rpc *rpc, size_t size)
{
    if (rpc_has_backlog(rpc)) rpc->congested = true;
    if (!rpc->account || size > CAPACITY_SMALL_BYTES || unsent(rpc) > TINY_BACKLOG_BYTES + size) return;
    if (has_capacity(rpc, size)) return;
    rpc->borrowed += size;
    rpc->account->borrowed += size;
}

void rpc_repay(struct rpc *rpc)
{
    if (rpc->account) rpc->account->borrowed -= rpc->borrowed;
    rpc->borrowed = 0;
}
