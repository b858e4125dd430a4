/* Bytes as records of every shape that the operations have, and as a configuration of Raft. What decodes can
 * be said in JSON (but for choices: a number out of a table's range is the table's business). Except for results,
 * it also has one form only. */
#include "base/check.h"
#include "coord/operation.h"
#include "raft/raft.h"

/* A result can show one member as two fields, such as `attempt` and `attempts`. Its encoding always has both.
 * Returns whether the bytes decode. */
static bool try(const struct record *record, struct slice bytes, bool may_have_aliases)
{
    struct arena arena = {0};
    struct buffer again = {0};
    void *data = arena_alloc(&arena, record->size);
    bool decodes = record_decode(record, data, bytes, &arena);
    if (decodes) {
        record_encode(record, data, &again);
        struct slice encoded = buffer_slice(&again);
        CHECK(may_have_aliases ? try(record, encoded, false) : slice_equal(bytes, encoded));
        void *copy = record_copy(record, data, &arena, NULL, NULL);
        CHECK(copy);
    }
    buffer_free(&again);
    arena_free(&arena);
    return decodes;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice bytes = slice_of(data, size);
    struct raft_config config;
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            try(operation->args, bytes, false);
            if (operation->result) try(operation->result, bytes, true);
        }
    if (raft_config_decode(bytes, &config)) {
        struct buffer again = {0};
        raft_config_encode(&config, &again);
        CHECK(slice_equal(bytes, buffer_slice(&again)));
        buffer_free(&again);
    }
    return 0;
}
