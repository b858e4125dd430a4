/* See decoded_size.h. */
#include "api/call/decoded_size.h"

enum { CHEAP_BYTES = 256 * 1024 };

static __thread size_t rejected_bytes;

/* A list that is not nested is bounded by its own maximum length. */
bool decoded_size_admits_item(struct argument *argument)
{
    size_t size = argument->outer ? arena_size(argument->setting.arena) : 0;
    if (size > DECODED_BYTES_MAX)
        *argument->problem = (struct problem){
            .outcome = OUTCOME_BODY_TOO_LARGE,
            .limit = DECODED_BYTES_MAX,
            .detail = SLICE(
                "the lists of the request have too many items in total; split it into smaller requests")};
    else if (size > CHEAP_BYTES && rejected_bytes > DECODED_BYTES_MAX)
        *argument->problem = problem_overloaded(RESOURCE_DECODING, NULL);
    else
        return true;
    return false;
}

void decoded_size_count_rejected(const struct arena *arena)
{
    size_t size = arena_size(arena);
    if (size > CHEAP_BYTES) rejected_bytes += size;
}

void decoded_size_begin_pass(void)
{
    rejected_bytes = 0;
}
