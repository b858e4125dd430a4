/* Helpers for testing the metrics of primitives, which come from the events and the state of a
 * coord_world. */
#ifndef COORDD_TESTS_UNIT_API_FIGURES_TEST_H
#define COORDD_TESTS_UNIT_API_FIGURES_TEST_H

#include "api/metrics/figures.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/group/group_world.h"

static struct coord_world *world;
static struct figures *figures;

/* Applies the operation as the next entry, without checking every invariant. */
static inline void apply_one(const struct operation *operation, const void *args)
{
    struct command command = {world->time_ms, operation, 0, 0, args, {0}};
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    coord_apply(&apply, &command);
    figures_count(figures, apply.events.first);
    note_all(world, apply.answers.first);
}

static inline void act(const char *name, const char *json)
{
    void *args;
    const struct operation *operation = read_command(world, name, group_world_json(world, "%s", json), &args);
    apply_one(operation, args);
    assert_true(outcome_facts(world->outcome)->status < 300);
}

static inline char *text(void)
{
    static char copy[1 << 20];
    struct buffer out = {0};
    figures_text(figures, &(struct node_view){.heartbeats = 12345}, world->time_ms, &out);
    assert_true(out.size < sizeof copy);
    memcpy(copy, out.data, out.size);
    copy[out.size] = 0;
    buffer_free(&out);
    return copy;
}

static inline bool shows(const char *line)
{
    char wanted[400];
    snprintf(wanted, sizeof wanted, "\n%s\n", line);
    return strstr(text(), wanted);
}

static inline size_t lines_of(const char *begin)
{
    size_t count = 0;
    char wanted[80];
    snprintf(wanted, sizeof wanted, "\n%s", begin);
    for (const char *at = text(); (at = strstr(at, wanted)); at++) count++;
    return count;
}

static inline void look(uint64_t now_ms)
{
    figures_look(figures, world->rows, now_ms, world->time_ms);
}

static inline int begin(void **state)
{
    (void)state;
    world = coord_world_new();
    figures = figures_new();
    return 0;
}

static inline int end(void **state)
{
    (void)state;
    figures_free(figures);
    coord_world_free(world);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

#endif
