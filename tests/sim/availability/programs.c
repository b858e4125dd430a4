/* Clients that know all nodes, and follow the retry rules of api/guide/conventions.md and the renewal schedule of
 * api/guide/grants.md. Each repeats one job. A run fails if one loses its grant, gets a final error, or needs
 * too long for a request. */
#include "tests/sim/availability/availability.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coord/primitive/kv/kv_records.h"

#include <stdio.h>

enum {
    PROGRAMS_MAX = 63,
    TTL_MS_MIN = 10000, /* The shortest TTL that api/guide/guarantees.md promises to survive a failure. */
    PROMPT_MS = 500,    /* A prompt response takes at most this long, plus its wait and four round trips. */
    LOAD_WRITERS = 20,
    LOAD_PAUSE_MS = 2000,
    POLL_WAIT_MS = 60000,
    FAILOVER_MS = 6000, /* A request may take this long, plus one timeout for each node of the minority. */
    STEADY_VALUE_BYTES = 16000
};

typedef unsigned long long number;

struct program;
struct job {
    struct call *(*next_call)(const struct program *program);
    uint64_t pause_ms; /* The average time between two requests. 0 for a job that keeps a grant. */
    bool competes;     /* It waits for a short grant, which it does not renew and may lose. */
};

struct program {
    struct connection connection;
    const struct job *job;
    struct sim_node *home, *node; /* The first node of its list, and the one that it uses now. */
    struct call *request;         /* Each attempt sends a copy. NULL between two requests. */
    uint64_t began_ms, next_ms;
    uint64_t deadline_ms; /* When its request is overdue, or its grant is lost. */
    uint64_t token, task, ttl_ms;
    uint64_t granted_ms; /* When it or a competitor last got a grant. */
    bool expects_full_service;
    size_t value_bytes;
    char attempts[200]; /* What became of the attempts of the request, for the failure message. */
};

static struct program programs[PROGRAMS_MAX];
static size_t program_count;
static struct tally tally;
static bool accepts_full;
static unsigned healthy_nodes;
static uint64_t excused_until_ms;

/* --- the jobs --- */

struct call *large_put(size_t value_bytes)
{
    static unsigned keys;
    struct call *call = call_of("kv.put", "key=data/%u value=1", keys++);
    size_t count = value_bytes / sizeof(uint64_t);
    uint64_t *words = arena_alloc(&call->arena, value_bytes), word = draw(UINT32_MAX);
    for (size_t i = 0; i < count; i++) words[i] = word = word * 6364136223846793005U + 1;
    ((struct kv_put_args *)call->request.args)->value = slice_of(words, value_bytes);
    return call;
}

static struct call *keep_lock(const struct program *program)
{
    if (!program->token)
        return call_of("lock.acquire", "name=kept-%s ttl=%llums", program->home->name,
                       (number)program->ttl_ms);
    return call_of("lock.renew", "name=kept-%s token=%llu", program->home->name, (number)program->token);
}

static struct call *keep_membership(const struct program *program)
{
    if (!program->token)
        return call_of("group.join", "group=web id=%s ttl=%llums", program->home->name,
                       (number)program->ttl_ms);
    return call_of("group.heartbeat", "group=web id=%s token=%llu", program->home->name,
                   (number)program->token);
}

static struct call *lock_and_release(const struct program *program)
{
    if (!program->token) return call_of("lock.acquire", "name=brief-%s ttl=60s", program->home->name);
    return call_of("lock.release", "name=brief-%s token=%llu", program->home->name, (number)program->token);
}

static struct call *wait_for_lock(const struct program *program)
{
    if (!program->token) return call_of("lock.acquire", "name=shared ttl=3s wait=2s");
    return call_of("lock.release", "name=shared token=%llu", (number)program->token);
}

static struct call *campaign(const struct program *program)
{
    if (!program->token)
        return call_of("election.campaign", "name=chief candidate=%s ttl=3s wait=2s", program->home->name);
    return call_of("election.resign", "name=chief token=%llu", (number)program->token);
}

static struct call *work(const struct program *program)
{
    if (!program->token) return call_of("queue.claim", "queue=a ttl=3s wait=2s");
    return call_of("queue.complete", "queue=a id=%llu token=%llu", (number)program->task,
                   (number)program->token);
}

static struct call *enqueue(const struct program *program)
{
    (void)program;
    return call_of("queue.enqueue", "queue=a payload=1");
}

static struct call *write_key(const struct program *program)
{
    return call_of("kv.put", "key=app/%s value=%llu", program->home->name, (number)world.now_ms);
}

/* Even a stale read must find the key, because every node has applied it. */
static struct call *read_key(const struct program *program)
{
    (void)program;
    struct call *call = call_of("kv.get", "key=app/config");
    call->request.stale = draw(2);
    return call;
}

/* The keys change all the time, so this never has a reason to wait for long. */
static struct call *poll_keys(const struct program *program)
{
    (void)program;
    struct call *call = call_of("kv.list", "prefix=app/");
    call->request.since_given = true;
    call->request.since = world.acked;
    call->request.wait_ms = POLL_WAIT_MS;
    return call;
}

static struct call *write_data(const struct program *program)
{
    return large_put(program->value_bytes);
}

static const struct job jobs_of_each_node[] = {{keep_lock, 0, false},
                                               {keep_membership, 0, false},
                                               {lock_and_release, 2000, false},
                                               {write_key, 1500, false},
                                               {read_key, 700, false}};
static const struct job competing_jobs[] = {
    {wait_for_lock, 1500, true}, {campaign, 1500, true}, {work, 1500, true}};
static const struct job steady_writer = {write_data, 320, false}, bulk_writer = {write_data, 10, false};
static const struct job load_writer = {write_data, LOAD_PAUSE_MS, false};
static const struct job long_poll = {poll_keys, 100, false}, producer = {enqueue, 2000, false};

/* --- attempts --- */

static bool is_renewing(const struct program *program)
{
    return !program->job->pause_ms && program->token;
}

static void retry(struct program *program, const char *why, uint64_t pause_ms)
{
    if (program->expects_full_service && healthy_nodes)
        sim_fail("%s fails at the healthy node %s: %s", program->request->request.operation->name,
                 program->node->name, why);
    size_t size = strlen(program->attempts);
    snprintf(program->attempts + size, sizeof program->attempts - size, " %s: %s;", program->node->name, why);
    program->next_ms = world.now_ms + pause_ms + 1 + draw(100);
}

static void fail_over(struct program *program, const char *why, uint64_t pause_ms)
{
    retry(program, why, pause_ms);
    program->node = next_node(program->node);
}

static void lost(struct connection *connection)
{
    tally.unknown_outcomes++;
    fail_over(connection->owner, "no response", 0);
}

static void finish_request(struct program *program)
{
    call_free(program->request);
    program->request = NULL;
    program->attempts[0] = 0;
    program->next_ms = world.now_ms + draw(2 * program->job->pause_ms);
    if (program->job == &load_writer)
        program->next_ms = larger(world.now_ms, program->began_ms + LOAD_PAUSE_MS);
    program->deadline_ms = UINT64_MAX;
}

static void take_token(struct program *program, const struct call *call)
{
    const struct record *shape = program->token ? NULL : call->response.shape;
    const void *grant = call->response.result;
    if (shape && program->job->next_call == work) {
        struct list tasks = view_list(shape, grant, "tasks");
        shape = tasks.count ? view_item(shape, "tasks") : NULL;
        grant = tasks.items;
        if (shape) program->task = view_id(shape, grant, "id");
    }
    program->token = shape ? record_number(shape, grant, "token") : 0;
    for (size_t i = 0; i < program_count && program->token; i++)
        if (programs[i].job == program->job) programs[i].granted_ms = world.now_ms;
}

static void lose_turn(struct program *program)
{
    program->token = 0;
    finish_request(program);
}

static void succeeded(struct program *program, const struct call *call)
{
    if (is_renewing(program))
        tally.longest_renewal_ms = larger(tally.longest_renewal_ms, world.now_ms - program->began_ms);
    else
        take_token(program, call);
    if (program->job->next_call == write_key)
        tally.longest_small_write_ms = larger(tally.longest_small_write_ms, world.now_ms - program->began_ms);
    if (program->job->next_call == write_key && !call->response.replayed)
        subscribers_expect(call->response.revision);
    tally.written_bytes += program->value_bytes;
    finish_request(program);
    if (!is_renewing(program)) return;
    uint64_t left_ms = view_number(call->response.shape, call->response.result, "expires_in_ms");
    program->next_ms = program->connection.sent_ms + left_ms / 3;
    program->deadline_ms = program->connection.sent_ms + left_ms - program->ttl_ms / 4;
}

static void told(struct connection *connection, const struct call *call)
{
    struct program *program = connection->owner;
    const struct outcome_facts *facts = outcome_facts(call->response.outcome);
    tally.unknown_outcomes += facts->outcome == OUTCOME_OUTCOME_UNKNOWN;
    tally.full_errors += facts->outcome == OUTCOME_STORAGE_FULL;
    tally.rejections += facts->outcome == OUTCOME_OVERLOADED;
    uint64_t took_ms = world.now_ms - connection->sent_ms;
    if (program->expects_full_service && healthy_nodes &&
        took_ms > call->request.wait_ms + PROMPT_MS + 4 * scenarios_round_trip_ms())
        sim_fail("%s takes %llu ms at the healthy node %s", call->request.operation->name, (number)took_ms,
                 program->node->name);
    if (outcome_is_good(facts->outcome))
        succeeded(program, call);
    else if (program->job->competes && (facts->status == 423 || facts->status == 409 || facts->status == 410))
        lose_turn(program);
    else if (facts->status == 503)
        fail_over(program, facts->code, is_renewing(program) ? 0 : RETRY_AFTER_MS);
    else if (facts->status == 500 || facts->status == 504)
        fail_over(program, facts->code, 0);
    else if (facts->retryable)
        retry(program, facts->code, facts->status == 429 ? RETRY_AFTER_MS : 0);
    else if (accepts_full && facts->outcome == OUTCOME_STORAGE_FULL &&
             (call->request.operation->flags & OPERATION_GROWS))
        finish_request(program);
    else
        sim_fail("%s at %s gets the final error %s (request %llu)", call->request.operation->name,
                 program->node->name, facts->code, (number)call->number);
}

/* Some requests come from a program that has just started, and so begin at a node that others have left. A bulk
 * writer has no deadline, because the links cannot carry what all of them want. */
static void begin_request(struct program *program)
{
    struct call *call = program->request = program->job->next_call(program);
    program->began_ms = world.now_ms;
    if (call->request.operation->kind == OPERATION_COMMAND)
        call_guard(call, arena_printf(&call->arena, "k%llu", (number)call->number), (struct slice){0}, 0);
    if (is_renewing(program) || program->job == &bulk_writer) return;
    if (program->job != &steady_writer && draw(3) == 0) program->node = program->home;
    program->deadline_ms =
        world.now_ms + (program->job == &long_poll ? SILENCE_MS : FAILOVER_MS) + minority() * PATIENCE_MS;
    if (program->job->competes) program->deadline_ms += (minority() + 1) * call->request.wait_ms;
    program->deadline_ms = larger(program->deadline_ms, excused_until_ms);
}

static void attempt(struct program *program)
{
    if (!program->request) begin_request(program);
    program->expects_full_service = healthy_nodes >> program->node->number & 1;
    if (!program->node->node) {
        fail_over(program, "down", 0);
        return;
    }
    connection_ask_at(&program->connection, program->node, call_again(program->request));
    if (is_renewing(program)) program->connection.give_up_ms = world.now_ms + program->ttl_ms / 6;
}

/* --- all programs --- */

static void add(const struct job *job, struct sim_node *home, size_t value_bytes)
{
    CHECK(program_count < PROGRAMS_MAX);
    struct program *program = &programs[program_count++];
    *program =
        (struct program){.connection = {.who = new_name(), .told = told, .lost = lost, .owner = program},
                         .job = job,
                         .home = home,
                         .node = home,
                         .next_ms = world.now_ms + draw(job == &load_writer ? LOAD_PAUSE_MS : 1000),
                         .deadline_ms = UINT64_MAX,
                         .value_bytes = value_bytes};
    program->ttl_ms = TTL_MS_MIN + (draw(2) ? draw(2 * (uint64_t)TTL_MS_MIN) : 0);
    program->granted_ms = world.now_ms;
    connection_open(&program->connection);
}

void programs_open(void)
{
    for (size_t n = 1; n <= world.node_count; n++)
        for (size_t i = 0; i < sizeof jobs_of_each_node / sizeof *jobs_of_each_node; i++)
            add(&jobs_of_each_node[i], &nodes[n], 0);
    add(&steady_writer, node_at(world.node_count - 1), STEADY_VALUE_BYTES);
}

void programs_add_waiters(bool with_tasks)
{
    for (size_t n = 1; n <= world.node_count; n++) add(&long_poll, &nodes[n], 0);
    for (size_t i = 0; i < sizeof competing_jobs / sizeof *competing_jobs; i++) {
        if (competing_jobs[i].next_call == work && !with_tasks) continue;
        for (size_t place = 0; place < 2; place++) add(&competing_jobs[i], node_at(i + place), 0);
    }
    if (with_tasks) add(&producer, node_at(world.node_count - 1), 0);
}

void programs_add_load(size_t bytes_per_ms, bool spreads)
{
    for (size_t i = 0; i < LOAD_WRITERS; i++)
        add(&load_writer, node_at(spreads ? i : world.node_count - 1),
            bytes_per_ms * LOAD_PAUSE_MS / LOAD_WRITERS);
}

void programs_add_writers_everywhere(void)
{
    for (size_t n = 1; n <= world.node_count; n++) add(&load_writer, &nodes[n], STEADY_VALUE_BYTES);
}

void programs_excuse_delays(uint64_t duration_ms)
{
    excused_until_ms = world.now_ms + duration_ms;
    for (struct program *program = programs; program < programs + program_count; program++)
        if (!is_renewing(program)) program->deadline_ms = larger(program->deadline_ms, excused_until_ms);
}

void programs_demand_full_service(unsigned healthy)
{
    healthy_nodes = healthy;
}

/* The writers use the leader, one follower, or all nodes. */
void programs_add_bulk_writers(size_t count, size_t value_bytes)
{
    uint64_t place = draw(3);
    for (size_t i = 0; i < count; i++) add(&bulk_writer, node_at(place < 2 ? place : i), value_bytes);
}

void programs_accept_full(bool accept)
{
    accepts_full = accept;
}

struct tally programs_take_tally(void)
{
    struct tally taken = tally;
    tally = (struct tally){0};
    return taken;
}

void programs_check_none_rejected(void)
{
    unsigned rejections = programs_take_tally().rejections;
    if (rejections) sim_fail("%u writes were rejected, although the links can carry them", rejections);
}

void programs_check_bulk_writes(struct tally taken, uint64_t link_bytes)
{
    if (taken.unknown_outcomes)
        sim_fail("%u requests have ended with an unknown outcome", taken.unknown_outcomes);
    if (taken.written_bytes < link_bytes / 3)
        sim_fail("the bulk writers have stored only %llu bytes", (number)taken.written_bytes);
}

/* A long poll has no heartbeat. At a node that stalls, it waits for its timeout, as it does at a dead machine. */
static bool polls_stalled_node(const struct program *program)
{
    return program->job == &long_poll && program->connection.call &&
           larger(program->node->paused_until_ms, program->node->busy_until_ms) > world.now_ms + PATIENCE_MS;
}

uint64_t programs_step(void)
{
    uint64_t next_ms = UINT64_MAX;
    for (struct program *program = programs; program < programs + program_count; program++) {
        if (program->job->competes &&
            world.now_ms > program->granted_ms + SILENCE_MS + minority() * PATIENCE_MS)
            sim_fail("neither c%u nor its competitor gets a grant", program->connection.who);
        if (polls_stalled_node(program)) program->deadline_ms = UINT64_MAX;
        if (world.now_ms >= program->deadline_ms)
            sim_fail("c%u %s: %s:%s", program->connection.who,
                     is_renewing(program) ? "loses its grant" : "waits too long",
                     program->request ? program->request->request.operation->name : "too short a TTL",
                     program->attempts);
        if (!program->connection.call && world.now_ms >= program->next_ms) attempt(program);
        if (!program->connection.call) next_ms = lesser(next_ms, program->next_ms);
        next_ms = lesser(next_ms, program->deadline_ms);
    }
    return next_ms;
}
