// links: lib support
/* A hold has the same attributes whether it was granted immediately or after a wait. The cases are driven by
 * LOCK_ATTRIBUTES, so they cover every attribute that is added to that list. */
#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "tests/unit/bare_world.h"

#include <stdio.h>

#define RUN(world, name, ...)                                                                                \
    run_pairs(world, OUTCOME_CREATED, name, (const char *const[]){__VA_ARGS__, NULL})

static const struct field attribute_fields[] = {LOCK_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD)};
enum { ATTRIBUTES = sizeof attribute_fields / sizeof *attribute_fields };

/* Returns the argument that sets the attribute. Only the delay of lock.acquire_many has none. */
static const struct field *argument_of(const struct record *arguments, const struct field *attribute)
{
    for (size_t i = 0; i < arguments->field_count; i++)
        if (arguments->fields[i].offset == attribute->offset) return &arguments->fields[i];
    assert_ptr_equal(arguments, &lock_many_record);
    assert_string_equal(attribute->name, "delay_ms");
    return NULL;
}

/* Returns a valid value that is not zero, and that differs between the attributes where the type allows. */
static const char *sample_of(struct arena *arena, const struct field *argument)
{
    enum { SIZE = 24 };
    if (argument->type == FIELD_BOOL) return "true";
    if (argument->type == FIELD_CHOICE) return argument->choices[0];
    char *text = arena_alloc(arena, SIZE);
    uint64_t value = argument->min + argument->number;
    if (argument->max && value > argument->max) value = argument->max;
    snprintf(text, SIZE, "%llu", (unsigned long long)value);
    return text;
}

/* Requests the lock with all attributes set, and returns the number of grants in that entry. */
static size_t request_lock(struct world *world, const char *operation, const char *name)
{
    const struct record *arguments = operation_by_name(slice_text(operation))->args;
    const char *pairs[4 + 2 * ATTRIBUTES + 1] = {arguments->fields[0].name, name, "wait", "1m"};
    size_t count = 4;
    for (size_t i = 0; i < ATTRIBUTES; i++) {
        const struct field *argument = argument_of(arguments, &attribute_fields[i]);
        if (!argument) continue;
        pairs[count++] = argument->name;
        pairs[count++] = sample_of(&world->arena, argument);
    }
    return run_pairs(world, OUTCOME_CREATED, operation, pairs);
}

/* Appends the encoded value of one attribute of the lock's holder, as it is stored in the rows. */
static void read_attribute(struct world *world, const char *name, const struct field *attribute,
                           struct buffer *out)
{
    const struct record record = {"attribute", sizeof(struct lock_attributes), attribute, 1};
    struct apply apply;
    struct lock lock;
    struct holder_row holder;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, 1000);
    lock_load(&lock, &apply, slice_text(name));
    assert_true(lock_next_holder(&lock, 0, &holder));
    record_encode(&record, &holder.attributes, out);
}

static void compare_grants(struct world *world, const char *operation)
{
    assert_int_equal(RUN(world, "lock.acquire", "name", "contended"), 1); /* Its token is 1. */
    assert_int_equal(request_lock(world, operation, "free"), 1);
    assert_int_equal(request_lock(world, operation, "contended"), 0);
    size_t granted = RUN(world, "lock.release", "name", "contended", "token", "1");
    while (coord_has_deferred(world->rows))
        granted += run_pairs(world, OUTCOME_CREATED, "pulse", (const char *const[]){NULL});
    assert_int_equal(granted, 1);

    for (size_t i = 0; i < ATTRIBUTES; i++) {
        struct buffer immediate = {0}, waited = {0};
        if (!argument_of(operation_by_name(slice_text(operation))->args, &attribute_fields[i])) continue;
        read_attribute(world, "free", &attribute_fields[i], &immediate);
        read_attribute(world, "contended", &attribute_fields[i], &waited);
        if (!immediate.size) fail_msg("an immediate grant loses %s", attribute_fields[i].name);
        if (!slice_equal(buffer_slice(&immediate), buffer_slice(&waited)))
            fail_msg("a grant after a wait loses %s", attribute_fields[i].name);
        buffer_free(&immediate);
        buffer_free(&waited);
    }
    world_check(world);
}

static void acquire_keeps_attributes_across_a_wait(void **state)
{
    compare_grants(*state, "lock.acquire");
}

static void acquire_many_keeps_attributes_across_a_wait(void **state)
{
    compare_grants(*state, "lock.acquire_many");
}

/* A hold stream runs the code of lock.acquire, but has its own table of arguments. */
static void hold_accepts_every_attribute(void **state)
{
    (void)state;
    for (size_t i = 0; i < ATTRIBUTES; i++)
        assert_non_null(argument_of(&lock_hold_record, &attribute_fields[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(acquire_keeps_attributes_across_a_wait),
        TEST(acquire_many_keeps_attributes_across_a_wait),
        cmocka_unit_test(hold_accepts_every_attribute),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
