/* Counts the memory of large responses that have not been sent yet, so that the node can pause reads. */
#include "api/call/mailbox.h"

#include <stdatomic.h>

enum {
    SMALL_BYTES = 128 * 1024, /* Arenas up to this size are not counted. */
    BACKLOG_BYTES_MAX = 32 * 1024 * 1024,
};

static _Atomic size_t backlog_bytes;

static void set_weight(struct call *call, size_t weight)
{
    if (weight == call->weight) return;
    atomic_fetch_add_explicit(&backlog_bytes, weight - call->weight, memory_order_relaxed);
    call->weight = weight;
}

void response_backlog_add(struct call *call)
{
    size_t size = arena_size(&call->arena);
    set_weight(call, size > SMALL_BYTES ? size : 0);
}

void response_backlog_remove(struct call *call)
{
    set_weight(call, 0);
}

bool response_backlog_is_full(void)
{
    return atomic_load_explicit(&backlog_bytes, memory_order_relaxed) > BACKLOG_BYTES_MAX;
}
