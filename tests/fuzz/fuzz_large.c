/* Requests near the size limit that repeat one item, from the HTTP layer to the state.
 *
 * The input is a request (request.h) in which <COUNT:ITEM> stands for COUNT copies of ITEM, separated by
 * commas. ITEM may contain one more repetition. The copies stop before the body exceeds its limit. Every
 * command that a node accepts must fit into a log entry, and every row that it writes must fit into a chunk
 * of a backup. */
#include "base/check.h"
#include "coord/coord.h"
#include "coord/store/key.h"
#include "coord/lease/lease.h"
#include "coordd/process/zones.h"
#include "raft/raft.h"
#include "storage/snapshot/backup.h"
#include "tests/fuzz/request.h"
#include "tests/support/rows_memory.h"

enum { NESTING_MAX = 2, COUNT_MAX = 10000, INPUT_MAX = 8192, TIME_MS = 1000000 };

static size_t take_count(struct slice *text)
{
    struct slice digits = slice_take_until(text, ':');
    size_t count = 0;
    for (size_t i = 0; i < digits.size && count < COUNT_MAX; i++) count = count * 10 + digits.data[i] % 16;
    return count;
}

/* Expands the text up to the end of the repetition that it is in. */
static void expand(struct slice *text, unsigned depth, struct buffer *out)
{
    struct slice byte;
    while (take_bytes(text, 1, &byte) && !(depth && *byte.data == '>')) {
        if (*byte.data != '<' || depth == NESTING_MAX) {
            buffer_add_slice(out, byte);
            continue;
        }
        struct buffer item = {0};
        size_t count = take_count(text);
        expand(text, depth + 1, &item);
        for (size_t i = 0; i < count && out->size + item.size < BODY_MAX - INPUT_MAX; i++) {
            if (i) buffer_add_byte(out, ',');
            buffer_add_slice(out, buffer_slice(&item));
        }
        buffer_free(&item);
    }
}

static void apply_entry(struct rows *rows, uint64_t index, const struct operation *operation,
                        const void *args)
{
    struct command command = {TIME_MS, operation, 0, 0, args, {0}};
    struct buffer payload = {0};
    struct arena arena = {0};
    struct apply apply;
    command_encode(&command, &payload);
    CHECK(payload.size <= RAFT_PAYLOAD_MAX);
    CHECK(command_decode(buffer_slice(&payload), &arena, &command));
    apply_begin(&apply, rows, &arena, index, 1, TIME_MS);
    coord_apply(&apply, &command);
    coord_check(rows, &arena);
    arena_free(&arena);
    buffer_free(&payload);
}

static void check_row_sizes(struct rows *rows)
{
    for (unsigned kind = 0; kind <= UINT8_MAX; kind++) {
        struct long_key from;
        long_key_of(&from, (enum key_kind)kind);
        struct slice key, value;
        while (rows_next_long(rows, &from, 1, &key, &value))
            CHECK(value.size + ROW_KEY_MAX < BACKUP_CHUNK_MAX);
    }
}

/* Also lets the command's first lease expire, so that its on_expire operations run. */
static void apply_command(const struct operation_item *item)
{
    struct rows *rows = rows_memory_begun();
    struct lease_expire_item first = {1 << LEASE_ENTRY_BITS, 1};
    apply_entry(rows, 1, item->operation, item->args);
    check_row_sizes(rows);
    apply_entry(rows, 2, operation_lease_expire, &(struct lease_expire_args){1, {&first, 1}});
    check_row_sizes(rows);
    rows_memory_free(rows);
}

// NOLINTNEXTLINE(readability-non-const-parameter): libFuzzer defines the signature
int LLVMFuzzerInitialize(int *count, char ***arguments)
{
    (void)count, (void)arguments;
    zones_open(); /* The rules of real time zones are much longer than the built-in ones. */
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = slice_of(data, size);
    struct buffer request = {0};
    struct arena arena = {0};
    struct operation_item item;
    buffer_reserve(&request, INPUT_MAX); /* As in a real request, an empty path is not a null pointer. */
    expand(&text, 0, &request);
    if (read_request(buffer_slice(&request), &arena, &item) && operation_in_txn(item.operation) &&
        item.operation->kind == OPERATION_COMMAND && command_fits(item.operation, item.args, &arena))
        apply_command(&item);
    arena_free(&arena);
    buffer_free(&request);
    return 0;
}
