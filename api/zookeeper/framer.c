/* See framer.h. */
#include "api/zookeeper/framer.h"

#include "api/zookeeper/jute.h"
#include "base/min_max.h"

enum { HEADER_SIZE = 2 * JUTE_INT_SIZE };

/* Shows the first `size` bytes of the current frame, and copies them only if they arrive in pieces. */
static bool gather(struct zk_framer *framer, struct slice *input, size_t size, struct slice *bytes)
{
    struct buffer *partial = &framer->partial;
    if (!partial->size && input->size >= size) {
        *bytes = slice_of(input->data, size);
        return true;
    }
    size_t taken = partial->size < size ? lesser(size - partial->size, input->size) : 0;
    if (taken) buffer_add(partial, input->data, taken);
    *input = slice_skip(*input, taken);
    *bytes = slice_of(partial->data, size);
    framer->wanted = size;
    return partial->size >= size;
}

enum zk_framing zk_framer_next(struct zk_framer *framer, struct slice *input, struct slice *frame)
{
    if (framer->remaining) {
        *frame = slice_of(input->data, lesser(framer->remaining, input->size));
        framer->remaining -= frame->size;
        *input = slice_skip(*input, frame->size);
        return frame->size ? ZK_FRAME_CONTINUED : ZK_FRAME_INCOMPLETE;
    }
    if (!framer->partial.size) buffer_free(&framer->partial);
    if (!gather(framer, input, JUTE_INT_SIZE, frame)) return ZK_FRAME_INCOMPLETE;
    int32_t length = jute_read_int(&(struct jute_reader){.rest = *frame});
    if (length < HEADER_SIZE || (!framer->begun && length > ZK_FIRST_FRAME_MAX)) return ZK_FRAME_INVALID;
    size_t kept = (size_t)length > framer->frame_max ? HEADER_SIZE : (size_t)length;
    if (!gather(framer, input, JUTE_INT_SIZE + kept, frame)) return ZK_FRAME_INCOMPLETE;
    if (!framer->partial.size) *input = slice_skip(*input, frame->size);
    *frame = slice_skip(*frame, JUTE_INT_SIZE);
    framer->partial.size = framer->wanted = 0;
    framer->remaining = (size_t)length - kept;
    framer->begun = true;
    return framer->remaining ? ZK_FRAME_OVERSIZED : ZK_FRAME_COMPLETE;
}
