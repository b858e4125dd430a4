/* See history.h. A seed enables only some features, so that pairs and triples of them meet often. */
#include "tests/sim/tasks/history.h"

#include "base/check.h"
#include "coord/primitive/queue/contract/queue_bulk_fields.h"
#include "coord/primitive/queue/contract/task_group_fields.h"
#include "coord/txn/txn.h"
#include "tests/sim/tasks/dispatch.h"
#include "tests/sim/tasks/responses.h"
#include "tests/sim/tasks/settled.h"
#include "tests/support/small_slices.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    LINE_SIZE = 400,
    STEPS_MIN = 4,
    STEPS_MAX = 70,
    RECENT = 4,
    ROUNDS_MAX = 400,
    ROUND_MS = 5000,
    IDLE_ROUNDS = 13 /* They outlast every delay and lease. */
};

typedef unsigned long long number;

enum feature {
    ALWAYS,
    GROUPS,
    KEYS,
    REPLACEMENTS,
    DEDUP_MODES,
    DEBOUNCING,
    DEPENDENCIES,
    DELAYS,
    DEADLINES,
    TTLS,
    TIMEOUTS,
    PRIORITIES,
    BUDGETS,
    RATES,
    LIMITS,
    DEAD_LETTER,
    RETENTION,
    SECOND_QUEUE,
    BATCHES,
    TRANSACTIONS,
    WAITING_CLAIMS,
    RELEASES,
    CRASHES,
    CHECKPOINTS,
    CANCELLATIONS,
    REDRIVES,
    FORCE,
    PURGES,
    PAUSES,
    NEW_SETTINGS,
    SCHEDULES,
    BACKLOG,
    GROUP_SETTINGS,
    FEATURES
};
static bool enabled[FEATURES];

struct line {
    char text[LINE_SIZE];
};

static struct line fixed_settings; /* The settings that apply to a task when it is enqueued or dies. */
static unsigned last_payload;
static bool has_small_slices; /* A claim may then use up its slice of work before it finds a task. */

static bool sometimes(enum feature feature, unsigned percent)
{
    return enabled[feature] && draw(100) < percent;
}

#define ONE_OF(...)                                                                                          \
    ((const char *const[]){__VA_ARGS__})[draw(sizeof(const char *[]){__VA_ARGS__} / sizeof(const char *))]

__attribute__((format(printf, 2, 3))) static void add(struct line *line, const char *format, ...)
{
    size_t size = strlen(line->text);
    va_list arguments;
    va_start(arguments, format);
    CHECK(size + (size_t)vsnprintf(line->text + size, LINE_SIZE - size, format, arguments) < LINE_SIZE);
    va_end(arguments);
}

static const char *source_queue(void)
{
    return sometimes(SECOND_QUEUE, 25) ? "r" : "q";
}

static const char *any_queue(void)
{
    return sometimes(DEAD_LETTER, 25) ? DEAD_LETTERS : source_queue();
}

static const struct known_task *recent_task(void)
{
    const struct known_task *task = known.tasks;
    for (uint64_t skipped = draw(RECENT); task && task->next && skipped; skipped--) task = task->next;
    return task;
}

static struct line name_task(const struct known_task *task)
{
    struct line line = {""};
    add(&line, "queue=%.*s id=%llu", SLICE_ARGS(task->queue->name), ID(task));
    return line;
}

/* --- producers --- */

/* `earlier` is the number of preceding tasks in the batch. */
static void add_dependency(struct line *line, size_t earlier)
{
    if (earlier && (!known.tasks || draw(3)))
        add(line, "#%llu", (number)draw(earlier) + 1);
    else
        add(line, "%llu", ID(recent_task()));
}

static void add_task(struct line *line, size_t earlier)
{
    add(line, " payload=%u", ++last_payload);
    if (sometimes(GROUPS, 80)) add(line, " group=%s", ONE_OF("g", "g", "h"));
    bool debounces = sometimes(DEBOUNCING, 70);
    if (debounces) {
        add(line, " key=%s debounce=%s", ONE_OF("k", "k", "l"), ONE_OF("100ms", "1s", "5s"));
        if (draw(2)) add(line, " max_delay=%s", ONE_OF("5s", "7s"));
    } else if (sometimes(KEYS, 60) || sometimes(REPLACEMENTS, 60)) {
        add(line, " key=%s", ONE_OF("k", "k", "l"));
        if (sometimes(DEDUP_MODES, 50)) add(line, " dedup=%s", ONE_OF("live", "waiting", "waiting", "off"));
        if (!strstr(line->text, "=off") && sometimes(REPLACEMENTS, 70))
            add(line, " duplicate=%s", draw(10) ? "replace" : "reject");
    }
    if ((known.tasks || earlier) && sometimes(DEPENDENCIES, 45)) {
        add(line, " after=");
        add_dependency(line, earlier);
        if (draw(3) == 0) {
            add(line, ",");
            add_dependency(line, earlier);
        }
        if (draw(3)) add(line, " on_dep_fail=%s", ONE_OF("run", "hold", "hold"));
    }
    if (!debounces && sometimes(DELAYS, 35)) {
        add(line, " delay=%s", ONE_OF("5s", "30s"));
        if (strstr(line->text, "=replace") && draw(2)) add(line, " max_delay=30s");
    }
    if (sometimes(DEADLINES, 40)) add(line, " deadline=%s", ONE_OF("8s", "40s"));
    if (sometimes(TTLS, 30)) add(line, " ttl=9s");
    if (sometimes(TIMEOUTS, 40)) add(line, " timeout=6s");
    if (sometimes(PRIORITIES, 40)) add(line, " priority=%s", ONE_OF("0", "200"));
    if (sometimes(BUDGETS, 40)) add(line, " max_attempts=%s", ONE_OF("1", "2"));
}

static struct line new_task(void)
{
    struct line line = {""};
    add(&line, "queue=%s", source_queue());
    add_task(&line, 0);
    return line;
}

static void enqueue(void)
{
    machine_ask("queue.enqueue", "%s", new_task().text);
}

static struct setting begin_request(const struct operation *operation)
{
    sim_trace("> %s", operation->name);
    return (struct setting){.record = operation->args,
                            .data = arena_alloc(machine_arena(), operation->args->size),
                            .arena = machine_arena()};
}

static void enqueue_batch(void)
{
    const struct operation *operation = operation_by_name(SLICE("queue.enqueue_many"));
    const struct field *tasks = record_field(operation->args, SLICE("tasks"));
    const char *queue = source_queue();
    struct setting batch = begin_request(operation);
    CHECK(setting_text(&batch, record_field(operation->args, SLICE("queue")), slice_text(queue)));
    for (size_t i = 0, count = 2 + draw(3); i < count; i++) {
        struct setting item = {
            .record = tasks->record, .data = setting_record(&batch, tasks), .arena = batch.arena};
        struct line line = {""};
        add_task(&line, i);
        sim_trace("    queue=%s%s", queue, line.text);
        make_args(&item, line.text);
    }
    CHECK(setting_done(&batch));
    machine_apply(operation, batch.data);
}

/* --- workers --- */

static bool claim_from(const char *queue, const char *options)
{
    bool is_settled = !machine_has_work();
    const struct answer *answer = machine_ask("queue.claim", "queue=%s %s", queue, options);
    if (answer && answer->outcome == OUTCOME_OK && view_list(answer->shape, answer->data, "tasks").count)
        return true;
    if (is_settled && !has_small_slices) dispatch_check_idle(known_queue(slice_text(queue)));
    return false;
}

static void claim(void)
{
    struct line line = {""};
    add(&line, "worker=%s", ONE_OF("a", "b"));
    add(&line, " ttl=%s", sometimes(CRASHES, 40) ? "7s" : "50s");
    if (draw(4) == 0) add(&line, " max=3");
    if (sometimes(WAITING_CLAIMS, 50)) add(&line, " wait=10m");
    claim_from(any_queue(), line.text);
}

static struct known_claim **some_claim(void)
{
    struct known_claim **place = &known.claims;
    while ((*place)->next && draw(3)) place = &(*place)->next;
    return place;
}

static struct line name_claim(const struct known_claim *claim)
{
    struct line line = name_task(claim->task);
    add(&line, " token=%llu", (number)claim->token);
    return line;
}

/* Returns the operation with which a worker ends the claim, and sets its arguments. */
static const char *end_claim(const struct known_claim *claim, bool succeeds, struct line *line)
{
    *line = name_claim(claim);
    if (succeeds) {
        struct slice quoted = claim->task->request->options.content.payload;
        add(line, " result=%llu", (number)known_number(slice_skip(quoted, 1)));
        return "queue.complete";
    }
    if (sometimes(RELEASES, 35)) {
        if (sometimes(DELAYS, 40)) add(line, " delay=5s");
        return "queue.release";
    }
    if (draw(2)) add(line, " permanent=true");
    return "queue.fail";
}

static void finish_claim(struct known_claim **place, bool succeeds)
{
    struct line line;
    const char *operation = end_claim(*place, succeeds, &line);
    *place = (*place)->next;
    machine_ask(operation, "%s", line.text);
}

static void finish(void)
{
    if (!known.claims) claim();
    if (!known.claims) return;
    if (sometimes(CHECKPOINTS, 70))
        machine_ask("queue.progress", "%s progress=%u", name_claim(*some_claim()).text, ++last_payload);
    if (!known.claims) return;
    struct known_claim **place = some_claim();
    finish_claim(place, draw(3) == 0);
}

static void stop_worker(void)
{
    if (known.claims) machine_ask("lease.revoke", "id=L%llx", (number)(*some_claim())->lease);
}

static void add_operation(struct setting *txn, const char *name, struct line line)
{
    const struct operation *operation;
    struct setting item = {.arena = txn->arena};
    item.data =
        setting_operation(txn, record_field(txn->record, SLICE("then")), slice_text(name), &operation);
    CHECK(item.data);
    item.record = operation->args;
    sim_trace("    %s %s", name, line.text);
    make_args(&item, line.text);
}

/* The worker keeps its claim, because the transaction may be rolled back. */
static void transact(void)
{
    struct setting txn = begin_request(operation_txn);
    struct line line;
    for (uint64_t count = 1 + draw(2); count; count--) add_operation(&txn, "queue.enqueue", new_task());
    if (known.claims) {
        const struct known_claim *claim = *some_claim();
        const char *operation = end_claim(claim, draw(2), &line);
        add_operation(&txn, operation, line);
    }
    if (known.tasks && sometimes(CANCELLATIONS, 30))
        add_operation(&txn, "queue.cancel", name_task(recent_task()));
    CHECK(setting_done(&txn));
    machine_apply(operation_txn, txn.data);
}

/* --- operators --- */

static void set_queue(const char *queue)
{
    struct line line = fixed_settings;
    add(&line, " backoff_max=20s backoff=%s", ONE_OF("0s", "4s", "4s"));
    if (sometimes(GROUPS, 25)) add(&line, " group_concurrency=%s", ONE_OF("0", "2"));
    if (!strstr(line.text, "group_concurrency") && sometimes(GROUPS, 30)) add(&line, " group_on_fail=skip");
    if (sometimes(RATES, 70)) add(&line, " rate_per=10s %s=1", ONE_OF("rate", "group_rate", "key_rate"));
    if (sometimes(LIMITS, 40)) add(&line, " concurrency=%s", ONE_OF("1", "2"));
    if (sometimes(LIMITS, 40)) add(&line, " key_concurrency=%s", ONE_OF("1", "2"));
    if (sometimes(LIMITS, 30)) add(&line, " max_len=%s", ONE_OF("1", "3"));
    machine_ask("queue.put", "queue=%s%s", queue, line.text);
}

static void change_settings(void)
{
    set_queue(source_queue());
}

static void cancel(void)
{
    if (!known.tasks) return;
    struct line line = name_task(recent_task());
    machine_ask("queue.cancel", "%s grace=%s", line.text, ONE_OF("0s", "5s", "30s"));
}

/* Follows the cursor, and returns the number of redriven tasks. */
static uint64_t redrive_all(const char *queue, const char *options)
{
    const struct answer *answer = machine_ask("queue.redrive", "queue=%s%s", queue, options);
    for (uint64_t count = 0;;) {
        CHECK(answer->outcome == OUTCOME_OK);
        const struct many_result *result = answer->data;
        count += result->count;
        if (!result->more) return count;
        answer = machine_ask("queue.redrive", "queue=%s%s cursor=%.*s", queue, options,
                             SLICE_ARGS(result->cursor));
    }
}

static void redrive(void)
{
    const char *force = sometimes(FORCE, 40) ? " force=true" : "";
    if (known.tasks && draw(3) == 0)
        machine_ask("queue.redrive", "%s%s", name_task(recent_task()).text, force);
    else if (draw(6) == 0)
        redrive_all(source_queue(), " state=scheduled");
    else
        redrive_all(any_queue(), force);
}

static void purge(void)
{
    const char *queue = any_queue();
    machine_ask("queue.purge", "queue=%s state=%s", queue,
                ONE_OF("dead", "dead", "done", "cancelled", "scheduled", "blocked", "ready", "claimed"));
}

static void pause_or_resume(void)
{
    const char *queue = source_queue();
    machine_ask(
        ONE_OF("queue.pause", "queue.drain", "queue.drain", "queue.resume", "queue.resume", "queue.resume"),
        "queue=%s", queue);
}

static void set_group(void)
{
    struct line line = {""};
    add(&line, "queue=%s", source_queue());
    add(&line, " group=%s", ONE_OF("g", "g", "h"));
    if (draw(2)) add(&line, " paused=%s", ONE_OF("true", "false"));
    if (draw(2)) add(&line, " concurrency=%s", ONE_OF("0", "1", "2", "null"));
    if (sometimes(RATES, 50)) add(&line, " rate=%s", ONE_OF("0", "1", "null"));
    machine_ask("queue.patch_group", "%s", line.text);
}

/* Workers act between the requests. */
static void cancel_group(void)
{
    struct line line = {""};
    if (!enabled[GROUPS]) return;
    add(&line, "queue=%s", source_queue());
    add(&line, " group=%s", ONE_OF("g", "h"));
    add(&line, " grace=%s", ONE_OF("0s", "5s", "30s"));
    add(&line, " limit=%s", ONE_OF("1", "1000"));
    const struct cancel_many_result *result = machine_ask("queue.cancel_many", "%s", line.text)->data;
    while (result->more) {
        uint64_t cursor = known_number(result->cursor);
        if (draw(2)) finish();
        result = machine_ask("queue.cancel_many", "%s cursor=%llu", line.text, (number)cursor)->data;
    }
}

static void operate_schedule(void)
{
    struct line line = {""};
    if (known.schedules && draw(2)) {
        machine_ask(draw(2)
                        ? "schedule.run"
                        : ONE_OF("schedule.pause", "schedule.resume", "schedule.resume", "schedule.delete"),
                    "schedule=s");
        return;
    }
    add(&line, "schedule=s every=10s payload=%u queue=%s", ++last_payload, source_queue());
    add(&line, " overlap=%s",
        ONE_OF("skip", "skip", "allow", "queue_one", "cancel_running", "cancel_running"));
    if (sometimes(KEYS, 30) || sometimes(REPLACEMENTS, 40)) add(&line, " key=k");
    if (sometimes(GROUPS, 40)) add(&line, " group=g");
    if (sometimes(TIMEOUTS, 40)) add(&line, " timeout=6s");
    if (sometimes(BUDGETS, 40)) add(&line, " max_attempts=1");
    machine_ask("schedule.put", "%s", line.text);
    if (draw(2)) return;
    machine_advance(11000);
    claim();
}

static void pass_time(void)
{
    static const uint64_t durations_ms[] = {1000, 4500, 11000, 11000, 35000};
    uint64_t duration_ms = durations_ms[draw(sizeof durations_ms / sizeof *durations_ms)];
    if (sometimes(BACKLOG, 60))
        machine_jump(duration_ms);
    else
        machine_advance(duration_ms);
}

/* --- a history --- */

static const struct step {
    void (*run)(void);
    enum feature feature;
    unsigned weight; /* of 100 */
} steps[] = {{enqueue, ALWAYS, 70},
             {enqueue_batch, BATCHES, 15},
             {transact, TRANSACTIONS, 20},
             {claim, ALWAYS, 50},
             {finish, ALWAYS, 80},

             {stop_worker, CRASHES, 10},
             {cancel, CANCELLATIONS, 20},
             {cancel_group, CANCELLATIONS, 10},
             {set_group, GROUP_SETTINGS, 35},
             {redrive, REDRIVES, 35},
             {purge, PURGES, 10},
             {pause_or_resume, PAUSES, 15},
             {change_settings, NEW_SETTINGS, 15},
             {operate_schedule, SCHEDULES, 30},
             {pass_time, ALWAYS, 40}};

static void take_step(void)
{
    const struct step *step;
    do step = &steps[draw(sizeof steps / sizeof *steps)];
    while (!sometimes(step->feature, step->weight));
    step->run();
    while (!sometimes(BACKLOG, 60) && machine_work()) continue;
    if (!machine_has_work()) settled_check();
}

static void begin(void)
{
    has_small_slices = draw(4) == 0;
    if (has_small_slices) thresholds = thresholds_drawn(world.seed);
    uint64_t percent = 15 + draw(45);
    for (enum feature feature = ALWAYS; feature < FEATURES; feature++) enabled[feature] = draw(100) < percent;
    enabled[ALWAYS] = true;
    enabled[REDRIVES] |= draw(2);
    enabled[GROUPS] |= enabled[GROUP_SETTINGS];

    if (enabled[DEAD_LETTER]) add(&fixed_settings, " dead_letter=" DEAD_LETTERS);
    if (sometimes(DEDUP_MODES, 40)) add(&fixed_settings, " dedup=waiting");
    if (sometimes(BUDGETS, 50)) add(&fixed_settings, " max_attempts=2");
    if (sometimes(RETENTION, 70)) add(&fixed_settings, " retain_done=3s retain_cancelled=3s");
    if (sometimes(RETENTION, 40)) add(&fixed_settings, " retain_dead=20s");
    machine_open(responses_follow_entry);
    set_queue("q");
    if (enabled[SECOND_QUEUE]) set_queue("r");
    if (enabled[DEAD_LETTER]) machine_ask("queue.put", "queue=" DEAD_LETTERS);
}

/* --- the end --- */

static bool work_on(const char *queue)
{
    return claim_from(queue, "worker=a ttl=50s max=3");
}

static bool any_depends_on_copy(void)
{
    for (const struct known_request *request = known.requests; request; request = request->next)
        for (size_t i = 0; i < request->after_count; i++)
            if (request->after[i]->original) return true;
    return false;
}

/* Returns whether anything has happened. The workers leave the copies to the redrives for as long as they can. */
static bool work_and_redrive(bool forced)
{
    const char *force = forced ? " force=true" : "";
    bool had_claims = known.claims;
    while (known.claims) finish_claim(&known.claims, true);
    machine_advance(0);
    if (work_on("q") || (enabled[SECOND_QUEUE] && work_on("r")) || had_claims) return true;
    if (enabled[DEAD_LETTER] && redrive_all(DEAD_LETTERS, force)) return true;
    if (redrive_all("q", force) || (enabled[SECOND_QUEUE] && redrive_all("r", force))) return true;
    if (known.claims) return true;
    if (any_depends_on_copy()) return redrive_all(DEAD_LETTERS, " state=dead") || work_on(DEAD_LETTERS);
    return forced && enabled[DEAD_LETTER] && work_on(DEAD_LETTERS);
}

static bool has_unfinished_task(void)
{
    for (const struct known_task *task = known.tasks; task; task = task->next)
        if (!task->original && is_unfinished(task)) return true;
    return false;
}

static void work_off(bool forced)
{
    for (unsigned round = 0, idle = 0; !idle || (idle < IDLE_ROUNDS && has_unfinished_task()); round++) {
        PROMISE("nothing_is_stuck", round < ROUNDS_MAX, "the workers and redrives do not come to an end");
        machine_advance(idle ? ROUND_MS : 0);
        idle = work_and_redrive(forced) ? 0 : idle + 1;
    }
    machine_advance(0);
    settled_check();
    settled_check_end(forced);
}

void history_run(void)
{
    begin();
    for (uint64_t count = STEPS_MIN + draw(STEPS_MAX - STEPS_MIN); count; count--) take_step();
    machine_check();

    sim_trace("# The workers are healthy from here on.");
    if (known.schedules) machine_ask("schedule.pause", "schedule=s");
    for (struct known_queue *queue = known.queues; queue; queue = queue->next)
        machine_ask("queue.resume", "queue=%.*s", SLICE_ARGS(queue->name));
    for (struct known_group *group = known.groups; group; group = group->next)
        if (group->paused)
            machine_ask("queue.patch_group", "queue=%.*s group=%.*s paused=false",
                        SLICE_ARGS(group->queue->name), SLICE_ARGS(group->name));
    work_off(false);
    work_off(true);
    machine_check();
}
