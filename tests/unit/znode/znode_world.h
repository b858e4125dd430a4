/* A state machine with one ZooKeeper session. JSON is written with ' in place of ". */
#ifndef COORDD_TESTS_UNIT_ZNODE_ZNODE_WORLD_H
#define COORDD_TESTS_UNIT_ZNODE_ZNODE_WORLD_H

#include "coord/lease/lease.h"
#include "coord/primitive/znode/znode_tree.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#define OPEN "'acl':[{'permissions':31,'scheme':'world','id':'anyone'}]"
#define CREATE(path, more) "{'verb':'create','path':'" path "'," OPEN more "}"
#define REQUEST(verb, path) "{'verb':'" verb "','path':'" path "','version':-1}"
#define SET(path, data) "{'verb':'set_data','path':'" path "','version':-1,'data':'" data "'}"

static struct coord_world *world;
static struct arena texts;
static unsigned long long session, connection;
static const char *ids;

#define TEXT(...) ((const char *)arena_printf(&texts, __VA_ARGS__).data)

static inline const char *quoted(const char *text)
{
    size_t size = strlen(text);
    char *copy = arena_alloc(&texts, size + 1);
    for (size_t i = 0; i < size; i++) copy[i] = text[i] == '\'' ? '"' : text[i];
    return copy;
}

static inline enum outcome run(const char *name, const char *json)
{
    bool reads = operation_by_name(slice_text(name))->kind == OPERATION_QUERY;
    return reads ? coord_world_ask(world, name, quoted(json)) : coord_world_do(world, name, quoted(json));
}
#define RUN(outcome, name, ...) assert_int_equal(run(name, TEXT(__VA_ARGS__)), OUTCOME_##outcome)
#define SAYS(...)                                                                                            \
    assert_string_equal(                                                                                     \
        coord_world_says(world, quoted(TEXT(__VA_ARGS__))) ? "" : (const char *)world->answer.data, "")

/* Returns every value of a numeric field in the last response, separated by spaces. */
static inline const char *values(const char *field)
{
    const char *key = TEXT("\"%s\":", field), *found = "";
    for (const char *at = (const char *)world->answer.data; (at = strstr(at, key)); at++)
        found = TEXT("%s%s%lld", found, *found ? " " : "", strtoll(at + strlen(key), NULL, 10));
    return found;
}

static inline enum outcome call(const char *name, const char *requests)
{
    return run(name, TEXT("{'session':'L%llx','connection':%llu,'ids':[%s],'requests':[%s]}", session,
                          connection, ids, requests));
}
/* Runs requests, and compares the errors of all replies and of their parts. */
#define EXPECT(errors, ...)                                                                                  \
    (call("znode.write", TEXT(__VA_ARGS__)), assert_string_equal(values("error"), errors))

static inline void open_session(void)
{
    RUN(OK, "znode.connect", "{'timeout':4000,'password':'p','client':'10.0.0.7'}");
    connection = world->index;
    session = connection << LEASE_ENTRY_BITS;
}

static inline struct znode_totals totals(void)
{
    return znode_totals_of(world->rows);
}

static inline int set_up(void **state)
{
    (void)state;
    world = coord_world_new();
    ids = "";
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    coord_world_free(world);
    arena_free(&texts);
    return 0;
}
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
