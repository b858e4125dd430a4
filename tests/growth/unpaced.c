/* The original tells the passes of an API thread apart by their time, so a still clock would stall a long stream. */
#include "api/call/stream.h"
#include "tests/unit/node/fake/wrap.h"

FAKE(bool, stream_pace_take, struct dispatcher *dispatcher, size_t bytes)
{
    (void)dispatcher;
    (void)bytes;
    return true;
}
