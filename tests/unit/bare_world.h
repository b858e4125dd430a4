/* Rows to which a test applies entries of its own making, from index 1 on. The invariants are checked when
 * the test says so. */
#ifndef COORDD_TESTS_UNIT_BARE_WORLD_H
#define COORDD_TESTS_UNIT_BARE_WORLD_H

#include "coord/coord.h"
#include "tests/support/rows_memory.h"
#include "tests/support/words.h"
#include "tests/unit/cmocka_all.h"

struct world {
    struct rows *rows;
    struct arena arena;
    uint64_t index, origin;
};

static inline int world_set_up(void **state)
{
    struct world *world = test_calloc(1, sizeof *world);
    world->rows = rows_memory_begun();
    *state = world;
    return 0;
}

static inline int world_tear_down(void **state)
{
    struct world *world = *state;
    rows_memory_free(world->rows);
    arena_free(&world->arena);
    test_free(world);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_set_up, world_tear_down)

static inline void world_check(struct world *world)
{
    struct arena arena = {0};
    coord_check(world->rows, &arena);
    arena_free(&arena);
}

/* Arguments in pairs of name and value, with a NULL behind them. */
static inline const struct operation *read_pairs(struct world *world, const char *name,
                                                 const char *const *pairs, void **args)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    *args = arena_alloc(&world->arena, operation->args->size);
    struct setting setting = {.record = operation->args, .data = *args, .arena = &world->arena};
    for (; *pairs; pairs += 2)
        assert_true(setting_text(&setting, record_field(operation->args, slice_text(pairs[0])),
                                 slice_text(pairs[1])));
    assert_true(setting_done(&setting));
    return operation;
}

/* Returns how many requests the command answered with `outcome`. */
static inline size_t run_pairs(struct world *world, enum outcome outcome, const char *name,
                               const char *const *pairs)
{
    void *args;
    const struct operation *operation = read_pairs(world, name, pairs, &args);
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, 1000);
    coord_apply(&apply, &(struct command){.operation = operation, .args = args});
    size_t count = 0;
    for (const struct answer *answer = apply.answers.first; answer; answer = answer->link.next)
        count += answer->outcome == outcome;
    arena_reset(&world->arena);
    return count;
}

#endif
