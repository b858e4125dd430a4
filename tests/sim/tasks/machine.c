/* See machine.h. */
#include "tests/sim/tasks/machine.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coord/coord.h"
#include "coord/lease/lease.h"
#include "coord/level.h"
#include "tests/support/rows_memory.h"
#include "tests/support/words.h"

#include <stdarg.h>
#include <stdio.h>

enum { TERM = 1, LINE_SIZE = 600, ENTRIES_MAX = 20000 };

typedef unsigned long long number;

struct running_lease {
    struct running_lease *next;
    struct lease_expire_item item;
    uint64_t ends_ms;
};

static struct rows *rows;
static struct arena arena;
static uint64_t last_index;
static entry_observer *observe;
static struct running_lease *leases;

void machine_open(entry_observer *observer)
{
    rows = rows_memory_new();
    level_begin(rows, LEVEL_NEWEST);
    observe = observer;
}

uint64_t machine_now_ms(void)
{
    return SIM_EPOCH_MS + world.now_ms;
}

struct arena *machine_arena(void)
{
    return &arena;
}

void machine_check(void)
{
    struct arena scratch = {0};
    coord_check(rows, &scratch);
    arena_free(&scratch);
}

/* --- entries --- */

static void follow_lease(const struct lease_change *change)
{
    struct running_lease **place = &leases;
    while (*place && (*place)->item.lease != change->lease) place = &(*place)->next;
    if (*place) *place = (*place)->next;
    if (!change->ttl_ms) return;

    struct running_lease *lease = arena_alloc(&arena, sizeof *lease);
    *lease = (struct running_lease){leases,
                                    {.lease = change->lease, .generation = change->generation},
                                    machine_now_ms() + change->ttl_ms};
    leases = lease;
}

const struct answer *machine_apply(const struct operation *operation, const void *args)
{
    struct command command = {.time_ms = machine_now_ms(), .operation = operation, .args = args};
    struct buffer bytes = {0};
    struct apply apply;
    if (++last_index == ENTRIES_MAX) sim_fail("the background work does not end");
    command_encode(&command, &bytes);
    CHECK(command_decode(arena_copy(&arena, buffer_slice(&bytes)), &arena, &command));
    buffer_free(&bytes);

    apply_begin(&apply, rows, &arena, last_index, TERM, command.time_ms);
    coord_apply(&apply, &command);
    CHAIN_EACH (change, &apply.lease_changes, link) follow_lease(change);
    observe(&apply, &command);

    CHAIN_EACH (answer, &apply.answers, link)
        if (answer->to_index == last_index) return answer;
    return NULL;
}

const struct answer *machine_ask(const char *name, const char *format, ...)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    char line[LINE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    CHECK(vsnprintf(line, sizeof line, format, arguments) < LINE_SIZE);
    va_end(arguments);
    const void *args = words_args(&arena, operation, line);
    if (!args) sim_fail("invalid arguments: %s %s", name, line);

    if (operation->kind == OPERATION_COMMAND) {
        sim_trace("> %s %s", name, line);
        return machine_apply(operation, args);
    }
    static struct arena scratch;
    struct apply apply;
    arena_reset(&scratch);
    apply_begin(&apply, rows, &scratch, last_index, TERM, machine_now_ms());
    coord_query(&apply, operation, args);
    return apply.answers.first;
}

/* --- background work --- */

static struct running_lease *first_to_end(void)
{
    struct running_lease *first = leases;
    for (struct running_lease *lease = leases; lease; lease = lease->next)
        if (lease->ends_ms <= first->ends_ms) first = lease;
    return first;
}

static uint64_t next_work_ms(void)
{
    if (coord_has_deferred(rows)) return machine_now_ms();
    return lesser(coord_timer_ms(rows), leases ? first_to_end()->ends_ms : UINT64_MAX);
}

bool machine_has_work(void)
{
    return next_work_ms() <= machine_now_ms();
}

bool machine_work(void)
{
    if (!machine_has_work()) return false;
    if (coord_has_deferred(rows)) {
        sim_trace("> pulse");
        machine_apply(operation_deferred, &(struct deferred_args){0});
    } else if (coord_timer_ms(rows) <= machine_now_ms()) {
        sim_trace("> due");
        machine_apply(operation_timer, &(struct timer_args){0});
    } else {
        struct lease_expire_item item = first_to_end()->item;
        sim_trace("> expire L%llx", (number)item.lease);
        machine_apply(operation_lease_expire, &(struct lease_expire_args){TERM, {&item, 1}});
    }
    return true;
}

void machine_jump(uint64_t duration_ms)
{
    sim_trace("> time +%llums", (number)duration_ms);
    world.now_ms += duration_ms;
}

void machine_advance(uint64_t duration_ms)
{
    for (uint64_t until_ms = machine_now_ms() + duration_ms;;) {
        if (machine_work()) continue;
        if (machine_now_ms() == until_ms) return;
        machine_jump(lesser(until_ms, next_work_ms()) - machine_now_ms());
    }
}
