// links: api lib support
/* Seeded properties of every duration and every list of strings that any operation accepts. The test walks the
 * operation tables, so it also covers fields that are added later. */
#include "api/call/body.h"
#include "coord/operation.h"
#include "tests/unit/cmocka_all.h"

enum { ROUNDS = 40 };
#define SECOND 1000ull
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)

typedef unsigned long long ull;
typedef void field_check(const struct record *record, const struct field *field);

static struct arena arena;
static uint64_t random_state = 1;

static ull draw(ull below)
{
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (random_state >> 11) % below;
}

static size_t check_record(const struct record *record, enum field_type type, field_check *check)
{
    size_t count = 0;
    for (const struct field *field = record->fields; field < record->fields + record->field_count; field++) {
        if (field->flags & FIELD_HIDDEN) continue;
        if (field->record) count += check_record(field->record, type, check);
        if (field->type != type) continue;
        for (size_t round = 0; round < ROUNDS; round++) check(record, field);
        arena_reset(&arena);
        count++;
    }
    return count;
}

/* Returns the number of fields that were checked. */
static size_t check_fields(enum field_type type, field_check *check)
{
    size_t count = 0;
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++)
            if (primitives[p]->operations[i].may)
                count += check_record(primitives[p]->operations[i].args, type, check);
    return count;
}

struct reading {
    bool accepted;
    const void *value;
    struct problem problem;
};

/* Reads one field, either from the text of a query parameter or from a JSON value in a body. */
static struct reading read_field(const struct record *record, const struct field *field, struct slice text,
                                 bool json)
{
    char *data = arena_alloc(&arena, record->size);
    struct reading reading = {.value = data + field->offset};
    struct argument argument = {.setting = {.record = record, .data = data, .arena = &arena},
                                .problem = &reading.problem};
    reading.accepted =
        json ? body_parse(arena_printf(&arena, "{\"%s\":%.*s}", field->name, SLICE_ARGS(text)), &argument)
             : argument_named(&argument, slice_text(field->name), text);
    return reading;
}

/* --- durations --- */

static struct slice written(ull ms)
{
    ull s = ms / SECOND, rest = ms % SECOND;
    switch (draw(6)) {
    case 0:
        return arena_printf(&arena, "%llums", ms);
    case 1:
        return arena_printf(&arena, "%llu.%03llu s", s, rest);
    case 2:
        return arena_printf(&arena, "%lluh%llum%llu.%03llus", s / 3600, s / 60 % 60, s % 60, rest);
    case 3:
        return arena_printf(&arena, "P%lluDT%llu.%03lluS", ms / DAY, s % 86400, rest);
    case 4:
        return arena_printf(&arena, "%llu days, %llu:%02llu:%02llu.%03llu000", ms / DAY, s / 3600 % 24,
                            s / 60 % 60, s % 60, rest);
    default:
        return arena_printf(&arena, " %llu Seconds %llu ms ", s, rest);
    }
}

static struct reading read_duration(const struct record *record, const struct field *field, ull ms)
{
    struct slice text = written(ms);
    bool json = draw(2);
    return read_field(record, field, json ? arena_printf(&arena, "\"%.*s\"", SLICE_ARGS(text)) : text, json);
}

static void check_duration(const struct record *record, const struct field *field)
{
    ull max = field->max ? field->max : 3650 * DAY;
    ull ms = draw(4) ? field->min + draw(max - field->min + 1) : draw(2) ? field->min : max;
    struct reading reading = read_duration(record, field, ms);
    if (!reading.accepted) fail_msg("%s: %.*s", record->name, SLICE_ARGS(reading.problem.detail));
    assert_memory_equal(reading.value, &ms, sizeof ms);
    assert_null(reading.problem.doubts.first);
    if (field->min) assert_false(read_duration(record, field, field->min - 1).accepted);
    if (!field->max) return;
    reading = read_duration(record, field, max + 1);
    assert_true(!reading.accepted && slice_is(reading.problem.field, field->name));
}

static void durations_are_read_exactly_or_rejected(void **unused)
{
    (void)unused;
    assert_true(check_fields(FIELD_DURATION, check_duration) > 60);
}

static bool needs_unit(const struct record *record, const struct field *field, ull number)
{
    struct problem problem = read_field(record, field, arena_printf(&arena, "%llu", number), draw(2)).problem;
    argument_settle(&problem);
    return problem.detail.size &&
           memmem(problem.detail.data, problem.detail.size, "needs a unit", strlen("needs a unit"));
}

static void check_bare_number(const struct record *record, const struct field *field)
{
    static const ull in_seconds[] = {3 * HOUR, 5 * HOUR, 12 * HOUR, DAY,      36 * HOUR,
                                     7 * DAY,  25 * DAY, 30 * DAY,  365 * DAY};
    static const ull in_ms[] = {10 * SECOND, 45 * SECOND, 90 * SECOND, 3 * MINUTE, 30 * MINUTE,
                                HOUR,        12 * HOUR,   DAY,         30 * DAY};
    bool long_times = !field->max || field->max >= HOUR;
    ull seconds = in_seconds[draw(sizeof in_seconds / sizeof *in_seconds)] / SECOND;
    ull small = 1 + draw(9999);
    assert_int_equal(needs_unit(record, field, small), small != field->initial);
    assert_false(needs_unit(record, field, field->initial));
    if (needs_unit(record, field, seconds) != long_times)
        fail_msg("%s.%s=%llu", record->name, field->name, seconds);
    assert_false(needs_unit(record, field, in_ms[draw(sizeof in_ms / sizeof *in_ms)]));
}

static void seconds_without_a_unit_are_rejected(void **unused)
{
    (void)unused;
    assert_true(check_fields(FIELD_DURATION, check_bare_number) > 60);
}

/* --- lists --- */

static const char *blanks(void)
{
    static const char *const choices[] = {"", "", " ", "  ", "\t", "\xc2\xa0"};
    return choices[draw(sizeof choices / sizeof *choices)];
}

static void check_list(const struct record *record, const struct field *field)
{
    static const char *const words[] = {"db", "a b", "x/y:1", "7", "Ger\xc3\xa4t", "[::1]:80"};
    struct slice text = SLICE(""), json = SLICE("");
    size_t count = 2 + draw(3);
    if (field->max && count > field->max) count = field->max;
    for (size_t i = 0; i < count; i++) {
        struct slice item = field->type == FIELD_LEASES
                                ? arena_printf(&arena, "L%llx", 1 + draw(1ull << 40))
                                : slice_text(words[draw(sizeof words / sizeof *words)]);
        text = arena_printf(&arena, "%.*s%s%.*s%s%s", SLICE_ARGS(text), blanks(), SLICE_ARGS(item), blanks(),
                            i + 1 < count || count == 1 || draw(2) ? "," : "");
        json = arena_printf(&arena, "%.*s%c\"%.*s\"", SLICE_ARGS(json), i ? ',' : '[', SLICE_ARGS(item));
    }
    json = arena_printf(&arena, "%.*s]", SLICE_ARGS(json));
    struct reading from_text = read_field(record, field, text, false),
                   from_json = read_field(record, field, json, true);
    if (!from_text.accepted || !from_json.accepted)
        fail_msg("%s.%s=%.*s", record->name, field->name, SLICE_ARGS(text));
    const struct list *got = from_text.value, *meant = from_json.value;
    assert_true(got->count == count && meant->count == count);
    if (field->type == FIELD_LEASES) assert_memory_equal(got->items, meant->items, count * sizeof(uint64_t));
    for (size_t i = 0; field->type == FIELD_TEXTS && i < count; i++)
        assert_true(
            slice_equal(((const struct slice *)got->items)[i], ((const struct slice *)meant->items)[i]));
    assert_false(read_field(record, field, json, false).accepted);
}

static void a_list_as_text_equals_the_json_array(void **unused)
{
    (void)unused;
    assert_true(check_fields(FIELD_TEXTS, check_list) > 10);
    assert_true(check_fields(FIELD_LEASES, check_list) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(durations_are_read_exactly_or_rejected),
                                       cmocka_unit_test(seconds_without_a_unit_are_rejected),
                                       cmocka_unit_test(a_list_as_text_equals_the_json_array)};
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
