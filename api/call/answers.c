/* Counts the memory of large responses that have not been sent yet, so that the node can pause reads. */
#include "api/call/mailbox.h"

#include <stdatomic.h>

enum {
    LIGHT = 128 * 1024, /* Arenas up to this size are not counted. */
    HEAVY = 32 * 1024 * 1024,
};

static _Atomic size_t all;

static void weigh(struct call *call, size_t weight)
{
    if (weight == call->weight) return;
    atomic_fetch_add_explicit(&all, weight - call->weight, memory_order_relaxed);
    call->weight = weight;
}

void answer_made(struct call *call)
{
    size_t size = arena_size(&call->arena);
    weigh(call, size > LIGHT ? size : 0);
}

void answer_gone(struct call *call)
{
    weigh(call, 0);
}

bool answers_pile_up(void)
{
    return atomic_load_explicit(&all, memory_order_relaxed) > HEAVY;
}
