/* Limits the bytes of large events that an API thread copies or writes in one pass. */
#include "api/call/dispatcher.h"
#include "api/call/stream.h"

enum { BYTES_PER_PASS = 1024 * 1024 };

/* The dispatcher reads the clock once in each pass, so its time identifies the pass. */
static __thread uint64_t pass_ns;
static __thread size_t pass_bytes;

bool stream_pace_take(struct dispatcher *dispatcher, size_t bytes)
{
    uint64_t now_ns = dispatcher_now_ns(dispatcher);
    if (now_ns != pass_ns) pass_bytes = 0;
    pass_ns = now_ns;
    if (pass_bytes >= BYTES_PER_PASS) return false;
    pass_bytes += bytes;
    return true;
}
