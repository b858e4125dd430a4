/* Counts the memory of the responses that have not been sent yet, so that the node can pause reads. */
#include "api/call/answers.h"

#include "api/call/mailbox.h"
#include "base/memory_share.h"

#include <stdatomic.h>

enum {
    SMALL_BYTES = 16 * 1024, /* Arenas up to this size are not counted. */
    LARGE_BYTES = 128 * 1024,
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

bool response_is_large(const struct call *call)
{
    return call->weight > LARGE_BYTES;
}

size_t response_backlog_bytes(void)
{
    return atomic_load_explicit(&backlog_bytes, memory_order_relaxed);
}

bool response_backlog_is_full(void)
{
    return response_backlog_bytes() > memory_share(MEMORY_RESULTS);
}
