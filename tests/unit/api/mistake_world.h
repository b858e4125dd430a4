/* A state machine that takes requests through the parsers and the doubts, as a node does. It records all that clients
 * could see. In its JSON, ' stands for ", and $token, $lease, $id and $number for the latest value of that field in a response. */
#ifndef COORDD_TESTS_UNIT_API_MISTAKE_WORLD_H
#define COORDD_TESTS_UNIT_API_MISTAKE_WORLD_H

#include "api/call/body.h"
#include "api/call/empty_body.h"
#include "base/check.h"
#include "coord/codec/time_text.h"
#include "coord/coord.h"
#include "coord/event.h"
#include "coord/lease/lease.h"
#include "tests/support/rows_memory.h"

#include <stdio.h>

enum { LEASES_MAX = 64, VARIABLES = 4 };
static const char *const variable_names[VARIABLES] = {"token", "lease", "id", "number"};
static struct arena arena;

struct world {
    struct rows *rows;
    uint64_t index, time_ms, session;
    struct {
        uint64_t id, ends_ms;
    } leases[LEASES_MAX];
    size_t lease_count, event_count;
    char variables[VARIABLES][32];
    struct buffer seen;
};

static struct slice expanded(const struct world *world, struct slice text)
{
    struct buffer out = {0};
    for (; text.size; text = slice_skip(text, 1)) {
        if (*text.data != '$') buffer_add_byte(&out, *text.data == '\'' ? '"' : *text.data);
        for (size_t i = 0; i < VARIABLES && *text.data == '$'; i++) {
            if (!slice_starts_with(slice_skip(text, 1), slice_text(variable_names[i]))) continue;
            buffer_add_text(&out, *world->variables[i] ? world->variables[i] : "1");
            text = slice_skip(text, strlen(variable_names[i]));
        }
    }
    text = arena_copy(&arena, buffer_slice(&out));
    buffer_free(&out);
    return text;
}

static void take_variables(struct world *world, struct slice json)
{
    for (size_t i = 0; i < VARIABLES; i++) {
        struct slice name = arena_printf(&arena, "\"%s\":", variable_names[i]);
        const char *at = memmem(json.data, json.size, name.data, name.size);
        if (at && at[name.size] != 'n')
            snprintf(world->variables[i], sizeof world->variables[i], "%.*s",
                     (int)strcspn(at + name.size, ",}"), at + name.size);
    }
}

static uint64_t remaining(void *context, uint64_t lease)
{
    const struct world *world = context;
    for (size_t i = 0; i < world->lease_count; i++)
        if (world->leases[i].id == lease && world->leases[i].ends_ms)
            return world->leases[i].ends_ms - world->time_ms;
    return 0;
}

static void see(struct world *world, const char *what, const struct record *shape, const void *data)
{
    buffer_printf(&world->seen, "\n%llu %s", (unsigned long long)world->time_ms, what);
    if (shape)
        record_json(shape, record_copy(shape, data, &arena, remaining, world),
                    &(struct json){&world->seen, false});
}

/* Returns the outcome of the request itself, which is OK while it waits. */
static enum outcome see_answers(struct world *world, const struct apply *apply)
{
    enum outcome outcome = OUTCOME_OK;
    CHAIN_EACH (answer, &apply->answers, link) {
        size_t start = world->seen.size;
        see(world, outcome_facts(answer->outcome)->code, answer->shape, answer->data);
        if (answer->to_index != apply->index) continue;
        outcome = answer->outcome;
        if (outcome_facts(outcome)->status < 300)
            take_variables(world, slice_skip(buffer_slice(&world->seen), start));
    }
    return outcome;
}

static struct apply begin(const struct world *world)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &arena, world->index, 1, world->time_ms);
    return apply;
}

static void follow_lease(struct world *world, const struct lease_change *change)
{
    size_t i = 0;
    while (i < world->lease_count && world->leases[i].id != change->lease) i++;
    CHECK(i < LEASES_MAX);
    world->lease_count += i == world->lease_count;
    world->leases[i].id = change->lease;
    world->leases[i].ends_ms = change->ttl_ms ? world->time_ms + change->ttl_ms : 0;
}

static enum outcome run_command(struct world *world, const struct operation *operation, const void *args)
{
    struct apply apply;
    world->index++;
    apply_begin(&apply, world->rows, &arena, world->index, 1, world->time_ms);
    coord_apply(&apply,
                &(struct command){world->time_ms, operation, world->session, world->index, args, {0}});
    CHAIN_EACH (change, &apply.lease_changes, link) follow_lease(world, change);
    for (struct event *event = events_next(world->rows, &arena, world->index - 1); event;
         event = event->link.next) {
        see(world, event->kind->name, event->shape, event->data);
        world->event_count++;
    }
    return see_answers(world, &apply);
}

static enum outcome run_read(struct world *world, const struct operation *operation, const void *args)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &arena, world->index, 1, world->time_ms);
    if (operation->kind == OPERATION_QUERY) {
        coord_query(&apply, operation, args);
    } else {
        operation->renews(&apply, args);
        for (size_t i = 0; i < apply.renewal_count; i++) {
            apply.renewals[i].renewed = true;
            buffer_add_slice(&world->seen, apply.renewals[i].note);
        }
        if (!apply.answers.first) operation->renewed(&apply, args, apply.renewals, apply.renewal_count);
    }
    return see_answers(world, &apply);
}

/* Returns OK and sets *args if a node would execute the request. */
static enum outcome admit(struct world *world, const struct operation *operation, struct slice json,
                          void **args)
{
    struct problem problem = {0};
    struct argument argument = {.setting = {.record = operation->args,
                                            .data = *args = arena_alloc(&arena, operation->args->size),
                                            .arena = &arena},
                                .shown = operation->shown,
                                .problem = &problem};
    json = expanded(world, json);
    if (!body_parse(json, &argument) || !argument_done(&argument)) return problem.outcome;
    empty_body_check(operation, &argument, json);
    if (!argument_settle(&problem)) return problem.outcome;
    CHAIN_EACH (doubt, &problem.doubts, link) {
        struct apply apply = begin(world);
        if (doubt_decide(doubt, &apply).size) return doubt_outcome(doubt);
    }
    return OUTCOME_OK;
}

static enum outcome execute(struct world *world, const struct operation *operation, const void *args)
{
    return operation->kind == OPERATION_COMMAND ? run_command(world, operation, args)
                                                : run_read(world, operation, args);
}

static void pass_time(struct world *world, uint64_t ms)
{
    world->time_ms += ms;
    for (size_t i = 0; i < world->lease_count; i++) {
        struct apply apply = begin(world);
        struct lease_row row;
        uint64_t id = world->leases[i].id, ends_ms = world->leases[i].ends_ms;
        if (!ends_ms || ends_ms > world->time_ms || id == world->session ||
            !lease_get_stored(&apply, id, &row))
            continue;
        struct lease_expire_item item = {id, row.generation};
        run_command(world, operation_lease_expire, &(struct lease_expire_args){1, {&item, 1}});
    }
    for (int i = 0; i < 20 && coord_timer_ms(world->rows) <= world->time_ms; i++)
        run_command(world, operation_timer, &(struct timer_args){0});
    for (int i = 0; i < 20 && coord_has_deferred(world->rows); i++)
        run_command(world, operation_deferred, &(struct deferred_args){0});
}

/* Semicolons separate the steps. Each is an operation with its fields, or a duration such as +5s. */
static void run_steps(struct world *world, const char *steps)
{
    for (struct slice rest = slice_text(steps); rest.size;) {
        struct slice fields = text_trim(slice_take_until(&rest, ';')), name = slice_take_until(&fields, ' ');
        const struct operation *operation = operation_by_name(name);
        uint64_t ms = 0;
        void *args;
        if (!operation) {
            CHECK(duration_from_text(slice_skip(name, 1), &ms));
            pass_time(world, ms);
        } else if (admit(world, operation, arena_printf(&arena, "{%.*s}", SLICE_ARGS(fields)), &args) ==
                   OUTCOME_OK) {
            execute(world, operation, args);
        } else {
            fatal("invalid step: %s %.*s", operation->name, SLICE_ARGS(fields));
        }
    }
}

/* It is 2030-01-01T00:00:00Z. */
static struct world world_new(void)
{
    struct world world = {.rows = rows_memory_begun(), .time_ms = 1893456000000};
    run_command(&world, operation_lease_session, &(struct lease_session_args){1, 1, 10000});
    world.session = world.leases[0].id;
    return world;
}

static struct world world_copy(const struct world *world)
{
    struct world copy = *world;
    copy.rows = rows_memory_clone(world->rows);
    copy.seen = (struct buffer){0};
    copy.event_count = 0;
    return copy;
}

static void world_free(struct world *world)
{
    rows_memory_free(world->rows);
    buffer_free(&world->seen);
}

#endif
