/* Counts the memory of the responses that have not been sent yet, so that the node can pause reads. */
#include "api/call/answers.h"

#include "api/call/mailbox.h"
#include "base/resource.h"

enum {
    SMALL_BYTES = 16 * 1024, /* Arenas up to this size are not counted. */
    LARGE_BYTES = 128 * 1024,
};

static void set_weight(struct call *call, size_t weight)
{
    resource_resize(RESOURCE_RESULTS, call->weight, weight);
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
    return resource_used(RESOURCE_RESULTS);
}

bool response_backlog_is_full(void)
{
    return !resource_fits(RESOURCE_RESULTS, 0);
}
