/* What each node does for each entry, on a state in LMDB, without sockets, threads, clocks and chance: for
 * test_instructions.py to count.
 *
 *     applying DIR      DIR does not exist yet
 *
 * Prints a line for each kind of work: its name, and how often it is done. Counted is what happens within
 * `counted`. */
#include <stdint.h>

/* A history that is full, as that of any cluster that has run for a while: each event takes an old one away.
 */
#define EVENT_BYTES_KEPT (64u * 1024)
#include "coord/event.c" // NOLINT(bugprone-suspicious-include): it has that number

#include "base/check.h"
#include "coord/coord.h"
#include "coord/level.h"
#include "coord/grant/wait.h"
#include "coord/lease/lease.h"
#include "storage/state/state.h"

#include <stdarg.h>
#include <stdio.h>

enum { MAP_BYTES = 1 << 30, KEYS = 1500, HISTORY = 900, NAMES = 64, WAITERS = 16, TIMES = 200, BATCH = 100 };

struct life {
    struct state *state;
    struct arena arena; /* until the next entry */
    uint64_t index, time_ms, origin;
    uint64_t completed;     /* Tasks are completed in the order of their IDs. */
    uint64_t tokens[TIMES]; /* The fencing tokens of the claimed tasks. */
};

struct work {
    struct life *life;
    const struct operation *operation;
    const void *args;   /* of a renewal */
    struct slice entry; /* of a command; empty: a commit */
    struct apply apply; /* out */
};

static void renew(struct apply *apply, const struct operation *operation, const void *args)
{
    operation->renews(apply, args);
    for (size_t i = 0; i < apply->renewal_count; i++) apply->renewals[i].renewed = true;
    operation->renewed(apply, args, apply->renewals, apply->renewal_count);
}

__attribute__((noinline)) static void counted(struct work *work)
{
    struct life *life = work->life;
    struct rows *rows = state_rows(life->state);
    struct command command;
    if (work->args) {
        apply_begin(&work->apply, rows, &life->arena, life->index, 1, life->time_ms);
        renew(&work->apply, work->operation, work->args);
    } else if (work->entry.size) {
        CHECK(command_decode(work->entry, &life->arena, &command));
        apply_begin(&work->apply, rows, &life->arena, life->index, 1, command.time_ms);
        coord_apply(&work->apply, &command);
        state_set_mark(life->state, life->index, 1, command.time_ms);
    } else {
        CHECK(state_commit(life->state) == 0);
    }
}

/* --- commands, as texts --- */

static void set_arguments(struct setting *setting, struct slice text)
{
    while (text.size) {
        struct slice value = slice_take_until(&text, ' '), name = slice_take_until(&value, '=');
        const struct field *field = record_field(setting->record, name);
        CHECK(field && setting_text(setting, field, value));
    }
    CHECK(setting_done(setting));
}

static struct apply apply_args(struct life *life, const struct operation *operation, const void *args)
{
    struct buffer bytes = {0};
    command_encode(&(struct command){++life->time_ms, operation, life->origin, ++life->index, args, {0}},
                   &bytes);
    struct work work = {.life = life, .entry = arena_copy(&life->arena, buffer_slice(&bytes))};
    buffer_free(&bytes);
    counted(&work);
    return work.apply;
}

/* The operation and its arguments, as "lock.acquire name=a"; their answers live until the next one. */
__attribute__((format(printf, 2, 3))) static struct apply run(struct life *life, const char *format, ...)
{
    char text[400];
    va_list arguments;
    va_start(arguments, format);
    CHECK((size_t)vsnprintf(text, sizeof text, format, arguments) < sizeof text);
    va_end(arguments);
    arena_reset(&life->arena);
    struct slice rest = slice_text(text);
    const struct operation *operation = operation_by_name(slice_take_until(&rest, ' '));
    CHECK(operation);
    void *args = arena_alloc(&life->arena, operation->args->size);
    set_arguments(&(struct setting){.record = operation->args, .data = args, .arena = &life->arena}, rest);
    if (operation->kind == OPERATION_COMMAND) return apply_args(life, operation, args);
    struct work work = {.life = life, .operation = operation, .args = args};
    counted(&work);
    return work.apply;
}

static uint64_t number_of(const struct apply *apply, const char *name)
{
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        uint64_t number = answer->shape ? record_number(answer->shape, answer->data, name) : 0;
        if (number) return number;
    }
    fatal("no answer has a %s", name);
}

/* --- the kinds of work --- */

static void lock(struct life *life, uint64_t i)
{
    char name[16];
    snprintf(name, sizeof name, "lock-%02u", (unsigned)(i % NAMES));
    struct apply apply = run(life, "lock.acquire name=%s ttl=30s", name);
    run(life, "lock.release name=%s token=%llu", name, (unsigned long long)number_of(&apply, "token"));
}

/* Who gives the lock back waits for it again. */
static void hand_over(struct life *life, uint64_t i)
{
    static uint64_t token;
    if (i == 0) {
        struct apply apply = run(life, "lock.acquire name=one");
        token = number_of(&apply, "token");
        for (int waiter = 0; waiter < WAITERS; waiter++) run(life, "lock.acquire name=one wait=60s");
    }
    run(life, "lock.acquire name=one wait=60s");
    struct apply apply = run(life, "lock.release name=one token=%llu", (unsigned long long)token);
    CHECK(apply.answers.first->link.next);
    token = life->index;
    struct wait_take_args take = {apply.answers.first->link.next->to_index};
    if (apply.answers.first->link.next->offered) apply_args(life, operation_wait_take, &take);
}

static void renewal(struct life *life, uint64_t i)
{
    static uint64_t token;
    if (i == 0) {
        struct apply apply = run(life, "lock.acquire name=renewed");
        token = number_of(&apply, "token");
    }
    run(life, "lock.renew name=renewed token=%llu", (unsigned long long)token);
}

static void task(struct life *life, uint64_t i)
{
    (void)i;
    run(life, "queue.enqueue queue=mail payload=to-somebody");
    struct apply apply = run(life, "queue.claim queue=mail worker=w");
    run(life, "queue.complete queue=mail id=%llu token=%llu", (unsigned long long)++life->completed,
        (unsigned long long)number_of(&apply, "token"));
}

static void enqueue(struct life *life, uint64_t i)
{
    run(life, "queue.enqueue queue=bulk payload=%098u", (unsigned)i);
}

static void claim(struct life *life, uint64_t i)
{
    struct apply apply = run(life, "queue.claim queue=bulk worker=w");
    life->tokens[i] = number_of(&apply, "token");
}

static void complete(struct life *life, uint64_t i)
{
    struct apply apply = run(life, "queue.complete queue=bulk id=%llu token=%llu",
                             (unsigned long long)++life->completed, (unsigned long long)life->tokens[i]);
    CHECK(apply.answers.first->outcome == OUTCOME_OK);
}

/* Runs an operation whose argument `list` has BATCH items. `item` returns the arguments of one item. */
static void run_batch(struct life *life, const char *name, const char *list, uint64_t first,
                      struct slice (*item)(struct life *life, uint64_t i))
{
    arena_reset(&life->arena);
    const struct operation *operation = operation_by_name(slice_text(name));
    const struct field *field = record_field(operation->args, slice_text(list));
    void *args = arena_alloc(&life->arena, operation->args->size);
    struct setting setting = {.record = operation->args, .data = args, .arena = &life->arena};
    for (uint64_t i = first; i < first + BATCH; i++) {
        void *data = setting_record(&setting, field);
        set_arguments(&(struct setting){.record = field->record, .data = data, .arena = &life->arena},
                      item(life, i));
    }
    set_arguments(&setting, SLICE("queue=bulk"));
    CHECK(apply_args(life, operation, args).events.first);
}

static struct slice new_task(struct life *life, uint64_t i)
{
    return arena_printf(&life->arena, "payload=%098u", (unsigned)i);
}

static struct slice done_task(struct life *life, uint64_t i)
{
    return arena_printf(&life->arena, "id=%llu token=%llu", (unsigned long long)++life->completed,
                        (unsigned long long)life->tokens[i / BATCH]);
}

static void enqueue_batch(struct life *life, uint64_t i)
{
    if (i % BATCH == 0) run_batch(life, "queue.enqueue_many", "tasks", i, new_task);
}

static void claim_batch(struct life *life, uint64_t i)
{
    if (i % BATCH) return;
    struct apply apply = run(life, "queue.claim queue=bulk worker=w max=%u", BATCH);
    life->tokens[i / BATCH] = number_of(&apply, "token");
}

static void complete_batch(struct life *life, uint64_t i)
{
    if (i % BATCH == 0) run_batch(life, "queue.next", "done", i, done_task);
}

static void key(struct life *life, uint64_t i)
{
    run(life, "kv.put key=app/config/%04u value=%0100u", (unsigned)(i * 7 % KEYS), (unsigned)i);
}

/* All of them are deleted at once. */
static void delete_keys(struct life *life, uint64_t i)
{
    if (i == 0) run(life, "kv.delete_prefix prefix=app/config/ limit=%u", TIMES);
}

/* callgrind writes down what it has counted, and begins anew, whenever this is called. */
__attribute__((noinline)) static void counts_begin(const char *name, unsigned times)
{
    printf("%s %u\n", name, times);
}

static void fill(struct life *life)
{
    struct lease_session_args session = {1, 1, 10000};
    life->time_ms = 1000000000000;
    level_begin(state_rows(life->state), LEVEL_NEWEST);
    struct apply apply = apply_args(life, operation_lease_session, &session);
    life->origin = number_of(&apply, "lease");
    run(life, "history.put keep=0s");
    run(life, "queue.put queue=bulk retain_max=%u", TIMES);
    for (uint64_t i = 0; i < TIMES; i++) { /* From now on, each completion deletes an older task. */
        enqueue(life, i);
        claim(life, i);
        complete(life, i);
    }
    for (uint64_t i = 0; i < KEYS; i++) key(life, i);
    for (uint64_t i = 0; i < HISTORY; i++) lock(life, i);
    counted(&(struct work){.life = life});
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*once)(struct life *life, uint64_t i);
    } kinds[] = {{"lock", lock},
                 {"hand-over", hand_over},
                 {"renewal", renewal},
                 {"task", task},
                 {"key", key},
                 {"delete", delete_keys},
                 {"enqueue", enqueue},
                 {"claim", claim},
                 {"complete", complete},
                 {"enqueue-100", enqueue_batch},
                 {"claim-100", claim_batch},
                 {"complete-100", complete_batch}};
    struct life life = {0};
    char error[500];
    if (argc != 2) return 2;
    if (state_create(argv[1], 1, 1, error, sizeof error) ||
        !(life.state = state_open(argv[1], 1, 1, MAP_BYTES, error, sizeof error)))
        fatal("%s", error);
    fill(&life);
    for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++) {
        counts_begin(kinds[k].name, TIMES);
        for (uint64_t i = 0; i < TIMES; i++) kinds[k].once(&life, i);
        counted(&(struct work){.life = &life});
    }
    counts_begin("end", 0);
    state_close(life.state);
    arena_free(&life.arena);
    return 0;
}
