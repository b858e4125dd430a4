/* A primitive is one file and one line in the list: linked with the archives as they ship, beside a list that
 * has the line, the quorum is routed, parsed, documented, logged, applied and told of its leases' ends. */
#include "api/call/body.h"
#include "api/openapi/openapi.h"
#include "api/http/query.h"
#include "base/memory.h"
#include "coord/coord.h"
#include "coord/lease/lease.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/cmocka_all.h"

struct fixture {
    struct routes *routes;
    struct rows *rows;
    struct arena arena;
    uint64_t index;
};

static int build(void **state)
{
    struct fixture *fixture = memory_new(sizeof *fixture);
    fixture->routes = routes_new(primitives);
    fixture->rows = rows_memory_begun();
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    routes_free(fixture->routes);
    rows_memory_free(fixture->rows);
    arena_free(&fixture->arena);
    free(fixture);
    return 0;
}

static const struct route *route_to(struct fixture *fixture, const char *method, const char *path,
                                    struct slice *name)
{
    struct route_match match =
        route_find(fixture->routes, slice_text(method), slice_text(path), &fixture->arena);
    assert_int_equal(match.outcome, OUTCOME_OK);
    *name = match.parts[0];
    return match.route;
}

/* The arguments as the HTTP edge makes them. */
static void *arguments(struct fixture *fixture, const struct route *route, struct slice name,
                       const char *query, const char *body)
{
    const struct operation *operation = route->operation;
    struct problem problem = {0};
    struct query_options options = {0};
    void *args = arena_alloc(&fixture->arena, operation->args->size);
    struct argument argument = {
        .setting = {.record = operation->args, .data = args, .arena = &fixture->arena}, .problem = &problem};
    assert_true(argument_text(&argument, route->parts[0], name));
    assert_true(query_parse(slice_text(query), operation, &argument, &options));
    assert_true(body_parse(slice_text(body), &argument));
    assert_true(argument_done(&argument));
    return args;
}

static void begin(struct fixture *fixture, struct apply *apply)
{
    fixture->index++;
    apply_begin(apply, fixture->rows, &fixture->arena, fixture->index, 1, 1000 * fixture->index);
}

/* Through the log's bytes and back, then applied: the answer as JSON. */
static const char *run(struct fixture *fixture, const struct operation *operation, const void *args)
{
    struct buffer payload = {0}, text = {0};
    struct apply apply;
    begin(fixture, &apply);
    if (operation->kind == OPERATION_QUERY) {
        coord_query(&apply, operation, args);
    } else {
        struct command command = {1000 * fixture->index, operation, 0, 0, args, {0}}, decoded;
        command_encode(&command, &payload);
        assert_true(command_decode(buffer_slice(&payload), &fixture->arena, &decoded));
        coord_apply(&apply, &decoded);
    }
    assert_non_null(apply.answers.first);
    buffer_printf(&text, "%s ", outcome_facts(apply.answers.first->outcome)->code);
    if (apply.answers.first->shape)
        record_json(apply.answers.first->shape, apply.answers.first->data, &(struct json){&text, false});
    const char *copy =
        (const char *)arena_printf(&fixture->arena, "%.*s", SLICE_ARGS(buffer_slice(&text))).data;
    coord_check(fixture->rows, &fixture->arena);
    buffer_free(&payload);
    buffer_free(&text);
    return copy;
}

static const char *lease_query(struct fixture *fixture, uint64_t lease)
{
    return (const char *)arena_printf(&fixture->arena, "lease=L%llx", (unsigned long long)lease).data;
}

static void it_is_applied_and_hangs_on_leases(void **state)
{
    struct fixture *fixture = *state;
    struct apply apply;
    begin(fixture, &apply);
    uint64_t first = lease_start(&apply, LEASE_NAMED, 5000, SLICE("me"), SLICE(""));
    uint64_t second = lease_start(&apply, LEASE_NAMED, 5000, SLICE("you"), SLICE(""));
    struct slice name;
    const struct route *enter = route_to(fixture, "POST", "/v1/quorums/gate%2F1/enter", &name);
    const struct route *get = route_to(fixture, "GET", "/v1/quorums/gate%2F1", &name);
    const char *my = lease_query(fixture, first), *your = lease_query(fixture, second);
    assert_string_equal(
        run(fixture, enter->operation, arguments(fixture, enter, name, my, "{\"parties\":1}")),
        "ok {\"name\":\"gate/1\",\"parties\":1,\"inside\":1,\"open\":true}");
    assert_string_equal(run(fixture, enter->operation, arguments(fixture, enter, name, your, "")),
                        "ok {\"name\":\"gate/1\",\"parties\":2,\"inside\":2,\"open\":true}");
    assert_string_equal(run(fixture, enter->operation, arguments(fixture, enter, name, "lease=L1", "")),
                        "lease_not_found ");
    begin(fixture, &apply);
    lease_end(&apply, first, END_EXPIRED);
    assert_string_equal(run(fixture, get->operation, arguments(fixture, get, name, "", "")),
                        "ok {\"name\":\"gate/1\",\"parties\":2,\"inside\":1,\"open\":false}");
}

static void it_is_known_everywhere(void **state)
{
    struct fixture *fixture = *state;
    struct buffer document = {0};
    openapi_json(fixture->routes, &document);
    buffer_add_byte(&document, 0);
    assert_non_null(strstr((const char *)document.data, "\"/v1/quorums/{name}/enter\""));
    assert_non_null(strstr((const char *)document.data, "\"operationId\":\"quorum.get\""));
    assert_non_null(operation_by_name(SLICE("quorum.enter")));
    assert_non_null(operation_by_code(9902));
    assert_string_equal(primitive_by_code(99)->name, "quorum");
    buffer_free(&document);
}

static void its_arguments_are_checked_by_its_table(void **state)
{
    struct fixture *fixture = *state;
    struct slice name;
    const struct route *enter = route_to(fixture, "POST", "/v1/quorums/a/enter", &name);
    struct problem problem = {0};
    void *args = arena_alloc(&fixture->arena, enter->operation->args->size);
    struct argument argument = {
        .setting = {.record = enter->operation->args, .data = args, .arena = &fixture->arena},
        .problem = &problem};
    assert_false(body_parse(SLICE("{\"parties\":101}"), &argument));
    assert_int_equal(problem.outcome, OUTCOME_BAD_FIELD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_is_applied_and_hangs_on_leases, build, tear_down),
        cmocka_unit_test_setup_teardown(it_is_known_everywhere, build, tear_down),
        cmocka_unit_test_setup_teardown(its_arguments_are_checked_by_its_table, build, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
