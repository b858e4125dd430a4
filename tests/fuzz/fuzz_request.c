/* Any bytes as a request (request.h). What is accepted must come back from its binary form. */
#include "base/check.h"
#include "coord/txn/txn.h"
#include "tests/fuzz/request.h"

static void check_binary_form(struct operation_item *item, struct arena *arena)
{
    struct buffer bytes = {0}, again = {0};
    struct guarded_args guarded = {.operation = {item, 1}}, back; /* as it comes into the log */
    record_encode(&guarded_record, &guarded, &bytes);
    CHECK(record_decode(&guarded_record, &back, buffer_slice(&bytes), arena));
    record_encode(&guarded_record, &back, &again);
    CHECK(slice_equal(buffer_slice(&bytes), buffer_slice(&again)));
    buffer_free(&bytes);
    buffer_free(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct operation_item item;
    if (read_request(slice_of(data, size), &arena, &item)) check_binary_form(&item, &arena);
    arena_free(&arena);
    return 0;
}
