// links: api lib support
/* Makes four mistakes in every field of every operation: it is empty, has no unit, is zero, or lacks its companions.
 * The request must fail, or clients must see something else than without the field. A setting that is only shown back
 * does not count. The test walks the tables, so a new field joins it; mistake_scenes.h has the situations. */
#include "base/json_read.h"
#include "coord/codec/needs.h"
#include "coord/codec/record_field.h"
#include "tests/unit/api/mistake_scenes.h"
#include "tests/unit/api/mistake_world.h"
#include "tests/unit/cmocka_all.h"

enum { DEPTH_MAX = 4, SCENES_MAX = 8, VALUES_MAX = 12 };

/* A field of an operation, or of a record within its arguments. */
struct subject {
    const struct operation *operation;
    const struct scene *scene;
    struct world *world;
    const struct field *path[DEPTH_MAX], *field;
    size_t depth;
    bool parsed_only;
};

struct observation {
    enum outcome outcome;
    struct slice seen;
    size_t event_count; /* of the request itself */
};

static struct buffer faults;
static size_t field_count;

/* --- the lists --- */

static bool is_listed(const char *list, const struct operation *operation, const char *field)
{
    for (struct slice rest = slice_text(list); rest.size;) {
        struct slice entry = slice_take_until(&rest, ' '), second = entry,
                     first = slice_take_until(&second, ':');
        bool matches = !field ? slice_is(entry, operation->name) ||
                                    (entry.data[entry.size - 1] == '.' &&
                                     slice_starts_with(slice_text(operation->name), entry))
                       : second.size ? slice_is(first, operation->name) && slice_is(second, field)
                                     : slice_is(entry, field);
        if (matches) return true;
    }
    return false;
}

/* --- requests --- */

static struct slice object_of(const struct subject *subject, const struct record *record, size_t depth,
                              struct slice value);

static struct slice nested(const struct field *field, struct slice object)
{
    return field->type == FIELD_LIST ? arena_printf(&arena, "[%.*s]", SLICE_ARGS(object)) : object;
}

static struct slice number_of(const struct field *field, uint64_t number)
{
    return arena_printf(&arena, field->type == FIELD_DURATION ? "'%llums'" : "%llu",
                        (unsigned long long)number);
}

/* Returns a valid value. */
static struct slice sample_of(const struct subject *subject, const struct field *field)
{
    static const char *const samples[] = {
        [FIELD_DURATION] = "'2m'",    [FIELD_TIME] = "'2030-01-01T00:00:01Z'",
        [FIELD_LEASE] = "$lease",     [FIELD_BOOL] = "true",
        [FIELD_CRON] = "'7 * * * *'", [FIELD_ZONE] = "'Europe/Berlin'",
        [FIELD_JSON] = "{'a':'x'}",   [FIELD_TEXTS] = "['x']",
        [FIELD_LEASES] = "[$lease]",  [FIELD_OPERATIONS] = "[{'op':'kv.delete','key':'x'}]",
        [FIELD_RECORD] = NULL};
    for (size_t i = 0; i < sizeof special_samples / sizeof *special_samples; i++)
        if (is_listed(special_samples[i].fields, subject->operation, field->name))
            return slice_text(special_samples[i].value);
    if (field->record) return nested(field, object_of(subject, field->record, DEPTH_MAX, SLICE("")));
    if (field->type == FIELD_CHOICE) return arena_printf(&arena, "'%s'", field->choices[0]);
    if (field->type == FIELD_UINT) return number_of(field, field->min ? field->min : 1);
    return slice_text(samples[field->type] ? samples[field->type] : "'x'");
}

/* The subject gets `value`. If that is empty, it is omitted unless the request needs it. */
static struct slice object_of(const struct subject *subject, const struct record *record, size_t depth,
                              struct slice value)
{
    struct slice given =
        expanded(subject->world, arena_printf(&arena, "{%s}", depth ? "" : subject->scene->fields));
    struct slice members = SLICE("");
    for (const struct field *field = record->fields; field < record->fields + record->field_count; field++) {
        bool is_on_path = depth < subject->depth && subject->path[depth] == field;
        struct slice text = !is_on_path ? SLICE("")
                            : field == subject->field
                                ? value
                                : nested(field, object_of(subject, field->record, depth + 1, value));
        if (!text.size) text = json_member(given, field->name, &arena);
        if (!text.size && record_requires(record, field)) text = sample_of(subject, field);
        if (text.size)
            members = arena_printf(&arena, "%.*s%s'%s':%.*s", SLICE_ARGS(members), members.size ? "," : "",
                                   field->name, SLICE_ARGS(text));
    }
    return arena_printf(&arena, "{%.*s}", SLICE_ARGS(members));
}

/* --- observations --- */

/* Labels and other data exist to be shown. */
static bool is_setting(const struct subject *subject)
{
    const struct field *field = subject->field;
    return field && subject->operation->kind == OPERATION_COMMAND && !(field->flags & FIELD_REQUIRED) &&
           (field->type <= FIELD_BOOL || field->type == FIELD_ZONE);
}

/* Removes the JSON fields NAME and NAME_*, whose values are strings or other scalars. */
static void hide_member(struct buffer *seen, const char *name)
{
    struct slice start = arena_printf(&arena, "\"%s", name), rest = buffer_slice(seen);
    struct buffer kept = {0};
    for (const uint8_t *at; (at = memmem(rest.data, rest.size, start.data, start.size));) {
        buffer_add_slice(&kept, slice_of(rest.data, (size_t)(at - rest.data)));
        rest = slice_skip(rest, (size_t)(at - rest.data) + start.size);
        struct slice value = rest, suffix = slice_take_until(&value, '"');
        if ((suffix.size && *suffix.data != '_') || !slice_starts_with(value, SLICE(":"))) continue;
        rest = slice_skip(value, 1);
        for (bool quoted = false; rest.size && (quoted || !strchr(",}", *rest.data));
             rest = slice_skip(rest, 1))
            quoted ^= *rest.data == '"';
    }
    buffer_add_slice(&kept, rest);
    buffer_free(seen);
    *seen = kept;
}

static bool has_failed(struct observation observation)
{
    return outcome_facts(observation.outcome)->status >= 400;
}

static bool is_invalid(struct observation observation)
{
    return observation.outcome == OUTCOME_BAD_FIELD || observation.outcome == OUTCOME_SENSELESS;
}

static struct observation observe(const struct subject *subject, struct slice value)
{
    const struct operation *operation = subject->operation;
    struct world world = world_copy(subject->world);
    void *args;
    struct observation observation = {
        .outcome = admit(&world, operation, object_of(subject, operation->args, 0, value), &args)};
    if (!has_failed(observation) && subject->parsed_only) {
        record_encode(operation->args, args, &world.seen);
    } else if (!has_failed(observation)) {
        observation.outcome = execute(&world, operation, args);
        observation.event_count = world.event_count;
        if (!has_failed(observation) && operation->kind == OPERATION_COMMAND)
            run_steps(&world, subject->scene->after);
        if (is_setting(subject) && world.seen.size)
            hide_member(&world.seen, subject->field->shown ? subject->field->shown : subject->field->name);
    }
    observation.seen = arena_copy(&arena, buffer_slice(&world.seen));
    world_free(&world);
    return observation;
}

static bool differs(struct observation observation, struct observation usual)
{
    return observation.outcome != usual.outcome || !slice_equal(observation.seen, usual.seen);
}

/* --- the mistakes --- */

/* An empty value may count as omitted, unless the write does less with a value. */
static bool empty_widens(const struct subject *subject, struct observation usual)
{
    if (differs(observe(subject, SLICE("''")), usual)) return false;
    struct observation with_value = observe(subject, SLICE("'nothing'"));
    return !is_invalid(with_value) && with_value.event_count < usual.event_count;
}

static bool accepts_no_unit(const struct subject *subject)
{
    bool has_unit = subject->field->type == FIELD_DURATION || subject->field->type == FIELD_TIME;
    return has_unit && observe(subject, SLICE("600")).outcome != OUTCOME_BAD_FIELD;
}

static bool notices_zero(const struct subject *subject, struct observation usual)
{
    if (subject->field->type > FIELD_TIME) return true;
    return differs(observe(subject, subject->field->type == FIELD_DURATION ? SLICE("'0s'") : SLICE("0")),
                   usual);
}

static bool may_ignore_zero(const struct subject *subject)
{
    const struct field *field = subject->field;
    if (field->initial) return is_listed(unobserved, subject->operation, field->name);
    return strstr(field->about, " 0 ") || strstr(field->about, " 0,") ||
           is_listed(zero_means_none, subject->operation, field->name);
}

static size_t values_of(const struct subject *subject, struct slice values[VALUES_MAX])
{
    const struct field *field = subject->field;
    size_t count = 0;
    if (field->type == FIELD_CHOICE) {
        for (size_t i = 0; field->choices[i] && count < VALUES_MAX; i++)
            if (i + 1 != (field->initial ? field->initial : 1))
                values[count++] = arena_printf(&arena, "'%s'", field->choices[i]);
    } else if (field->type == FIELD_UINT || field->type == FIELD_DURATION) {
        uint64_t least = field->min ? field->min : 1;
        const uint64_t numbers[] = {least, least + 1, field->max ? field->max : 1000};
        for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
            if (numbers[i] != field->initial) values[count++] = number_of(field, numbers[i]);
    } else {
        values[count++] = sample_of(subject, field);
        if (field->type >= FIELD_TEXT && field->type <= FIELD_NAME) values[count++] = SLICE("'nothing'");
    }
    return count;
}

/* The request has no other optional field. */
static bool notices_alone(const struct subject *subject, struct observation usual)
{
    struct slice values[VALUES_MAX];
    if (subject->field->flags & FIELD_REQUIRED) return true;
    for (size_t i = 0, count = values_of(subject, values); i < count; i++)
        if (differs(observe(subject, values[i]), usual)) return true;
    return false;
}

/* --- the walk --- */

static void expect(bool is_right, const struct subject *subject, const char *mistake)
{
    if (!is_right)
        buffer_printf(&faults, "%s:%s %s\n", subject->operation->name, subject->field->name, mistake);
}

/* The subjects differ only in their scenes. It is enough that one of those shows an effect. */
static void try_field(const struct subject *subjects, size_t count)
{
    bool succeeds = false, widens = false, lacks_unit = false, zero = false, alone = false;
    for (const struct subject *subject = subjects; subject < subjects + count; subject++) {
        struct observation usual = observe(subject, SLICE(""));
        if (is_invalid(usual)) continue;
        succeeds |= !has_failed(usual);
        widens |= empty_widens(subject, usual);
        lacks_unit |= accepts_no_unit(subject);
        zero = zero || notices_zero(subject, usual);
        alone = alone || notices_alone(subject, usual);
        arena_reset(&arena);
    }
    expect(succeeds, subjects, "needs a scene in which its request succeeds");
    if (!succeeds) return;
    expect(!widens, subjects, "widens the write if it is empty; make it a FIELD_SELECTOR");
    expect(!lacks_unit, subjects, "accepts 600 without a unit");
    expect(zero || may_ignore_zero(subjects), subjects, "ignores zero");
    expect(alone || is_listed(unobserved, subjects->operation, subjects->field->name), subjects,
           "has no effect alone; declare its needs, or add a scene that shows the effect");
}

static void try_record(struct subject *subjects, size_t count, const struct record *record, size_t depth)
{
    assert_true(depth < DEPTH_MAX);
    for (const struct field *field = record->fields; field < record->fields + record->field_count; field++) {
        if (field->flags & FIELD_HIDDEN) continue;
        for (size_t i = 0; i < count; i++) {
            subjects[i].field = subjects[i].path[depth] = field;
            subjects[i].depth = depth + 1;
        }
        needs_companions(record, field); /* It aborts on an unknown name. */
        try_field(subjects, count);
        field_count++;
        if (field->record) try_record(subjects, count, field->record, depth + 1);
    }
}

static void try_operation(const struct operation *operation)
{
    struct subject subjects[SCENES_MAX];
    struct world worlds[SCENES_MAX];
    size_t count = 0;
    bool runs = (operation->apply || operation->renews) && !is_listed(parsed_only, operation, NULL);
    for (const struct scene *scene = scenes; scene < scenes + sizeof scenes / sizeof *scenes; scene++) {
        if (*scene->operations ? !is_listed(scene->operations, operation, NULL) : count) continue;
        assert_true(count < SCENES_MAX);
        worlds[count] = world_new();
        run_steps(&worlds[count], scene->before);
        subjects[count] = (struct subject){
            .operation = operation, .scene = scene, .world = &worlds[count], .parsed_only = !runs};
        count++;
    }
    try_record(subjects, count, operation->args, 0);
    while (count) world_free(&worlds[--count]);
}

static void each_mistake_is_an_error_or_has_an_effect(void **unused)
{
    (void)unused;
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            if (operation->may && (operation->path || operation_in_txn(operation))) try_operation(operation);
        }
    if (faults.size) fprintf(stderr, "%.*s", SLICE_ARGS(buffer_slice(&faults)));
    assert_int_equal(faults.size, 0);
    assert_true(field_count > 600);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_mistake_is_an_error_or_has_an_effect)};
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    buffer_free(&faults);
    return failed;
}
