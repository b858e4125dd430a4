/* What the next version may bring: an operation that this one does not know. Its level is one higher (see
 * CMakeLists.txt), so that versions of three levels can be tried together.
 *
 * Rows:  '~' name -> how often it was counted */
#include "coord/apply.h"
#include "coord/store/key.h"
#include "coord/level.h"

extern const struct primitive next_primitive;

struct next_args {
    struct slice name;
};
struct next_result {
    struct slice name;
    uint64_t count;
};

static const struct field args_fields[] = {
    FIELD(1, NAME, next_args, name, "name", .flags = FIELD_REQUIRED, .max = 255),
};
static const struct record args_record = RECORD("next_args", next_args, args_fields);
static const struct field result_fields[] = {
    FIELD(1, TEXT, next_result, name, "name"),
    FIELD(2, UINT, next_result, count, "count"),
};
static const struct record result_record = RECORD("next", next_result, result_fields);

static void count(struct apply *apply, const void *data)
{
    const struct next_args *args = data;
    struct key key = key_of((enum key_kind)'~');
    key_bytes(&key, args->name);
    struct next_result *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct next_result){args->name, rows_number(apply->rows, key_slice(&key)) + 1};
    rows_set_number(apply->rows, key_slice(&key), result->count);
    apply_answer(apply, OUTCOME_OK, &result_record, result);
}

static const struct operation operations[] = {
    {.code = 9801,
     .name = "next.count",
     .method = "POST",
     .path = "/v1/next/{name}",
     .kind = OPERATION_COMMAND,
     .level = LEVEL_NEWEST,
     .args = &args_record,
     .result = &result_record,
     .apply = count,
     .about = "Counts one more."},
};

const struct primitive next_primitive = {
    .name = "next",
    .code = 98,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
};
