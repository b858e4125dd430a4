// links: api lib support
/* Rights over time: waits, on_expire actions, schedules and dead-letter queues after a revocation, the
 * rotation of access tokens, and the replacement of admin tokens. */
#include "coord/access/access_admins.h"
#include "coord/grant/former.h"
#include "coord/grant/offer.h"
#include "coord/lease/lease.h"
#include "tests/unit/access/access_world.h"

#define USE_ALL "{'path':'*','may':['read','use']}"
#define UNRELATED "{'path':'/kv/unrelated','may':['use']}"
#define ADD_ON_EXPIRE "{'on_expire':[{'op':'counter.add','name':'expired'}]}"
#define ADMIN_WITH(id) (&(const struct caller){.kind = CALLER_ADMIN, .key = slice_text(id)})

static bool on_expire_runs(struct coord_world *world, ull lease)
{
    SEND(ADMIN, "counter.delete", "{'name':'expired'}");
    expire_lease(world, lease);
    SEND(ADMIN, "counter.get", "{'name':'expired'}");
    return coord_world_says(world, "\"value\":1");
}

/* --- waits --- */

static const struct {
    const char *take, *args; /* The admin sends this first, and the waiter then sends it with a wait. */
    const char *free, *free_args;
} waits[] = {
    {"lock.acquire", "'name':'%d'", "lock.break", "{'name':'%d'}"},
    {"lock.acquire_many", "'names':['x%1$d','y%1$d']", "txn",
     "{'then':[{'op':'lock.break','name':'x%1$d'},{'op':'lock.break','name':'y%1$d'}]}"},
    {"election.campaign", "'name':'%d','candidate':'c'", "election.break", "{'name':'%d'}"},
    {"queue.claim", "'queue':'%d'", "queue.enqueue", "{'queue':'%d'}"},
    {"queue.claim_any", "'queues':['x%1$d','y%1$d']", "queue.enqueue", "{'queue':'y%d'}"},
    {"once.begin", "'name':'%d'", "once.fail", "{'name':'%d','token':%llu}"},
    {"limit.take", "'name':'%d','rate':1,'per':'1s'", NULL, NULL},
    {"barrier.enter", "'name':'%d','id':'first','parties':2", "barrier.enter",
     "{'name':'%d','id':'second','parties':2}"},
};
enum { KINDS_WITH_OFFERS = 6 }; /* The first kinds make provisional grants. */
static ull waiting;
static enum outcome waiter_got;

static void note_waiter(const struct answer *answer)
{
    if (answer->to_index == waiting) waiter_got = answer->outcome;
}

static void begin_wait(struct coord_world *world, const struct caller *caller, size_t kind, int object)
{
    char args[200];
    snprintf(args, sizeof args, waits[kind].args, object);
    SEND(ADMIN, waits[kind].take, "{%s}", args);
    EXPECT(WAITS, caller, waits[kind].take, "{%s,'wait':'1m'}", args);
    waiting = world->index;
    waiter_got = (enum outcome)0;
    world->on_other = note_waiter;
}

static int end_wait(struct coord_world *world, size_t kind, int object)
{
    if (waits[kind].free) SEND(ADMIN, waits[kind].free, waits[kind].free_args, object, waiting - 1);
    pass_time(world, 1000);
    run_deferred(world);
    if (!waiter_got) fail_msg("%s still waits", waits[kind].take);
    return outcome_facts(waiter_got)->status;
}

static void every_kind_of_wait_is_checked_again(void **state)
{
    struct coord_world *world = *state;
    int object = 0;
    add_user(world, "w", 1, 0, USE_ALL);
    for (size_t kind = 0; kind < sizeof waits / sizeof *waits; kind++) {
        const struct caller *callers[] = {TOKEN(1), CERT("web"), NOBODY};
        static const char *const policies[] = {"w", "cert:web", "anonymous"};
        for (size_t i = 0; i < 3; i++) {
            set_policy(world, policies[i], USE_ALL);
            begin_wait(world, callers[i], kind, ++object);
            set_policy(world, policies[i], USE_ALL "," UNRELATED);
            assert_in_range(end_wait(world, kind, object), 200, 201);
            begin_wait(world, callers[i], kind, ++object);
            set_policy(world, policies[i], UNRELATED);
            assert_int_equal(end_wait(world, kind, object), i == 2 ? 401 : 403);
        }
    }
}

static void a_wait_for_several_locks_needs_all_of_them(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    begin_wait(world, TOKEN(1), 1, 1);
    set_policy(world, "w", "{'path':'/locks/x*','may':['use']}");
    assert_int_equal(end_wait(world, 1, 1), 403);
}

static void a_timeout_tells_a_revoked_waiter_nothing(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    begin_wait(world, TOKEN(1), 0, 1);
    set_policy(world, "w", UNRELATED);
    SEND(NULL, "wait.cancel", "{'index':%llu,'reason':'timeout'}", waiting);
    assert_int_equal(waiter_got, OUTCOME_FORBIDDEN);
}

static void waits_are_served_when_access_control_ends(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    begin_wait(world, TOKEN(1), 0, 1);
    set_policy(world, "w", UNRELATED);
    EXPECT(OUTCOME_NOTHING, ADMIN, "auth.end", "{}");
    assert_int_equal(end_wait(world, 0, 1), 201);
}

static void level_4_checks_only_the_name_of_a_waiter(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    add_user(world, "w", 1, 0, USE_ALL);
    begin_wait(world, TOKEN(1), 0, 1);
    set_policy(world, "w", UNRELATED);
    assert_int_equal(end_wait(world, 0, 1), 201);
}

static void a_wait_for_tasks_reports_the_revocation_or_what_it_finished(void **state)
{
    struct coord_world *world = *state;
    static const struct {
        const char *operation, *args;
        enum outcome outcome;
    } requests[] = {
        {"queue.claim", "'wait':'1m'", OUTCOME_FORBIDDEN},
        {"queue.next", "'claim':{'wait':'1m'}", OUTCOME_FORBIDDEN},
        {"queue.next", "'claim':{'wait':'1m'},'done':[{'id':'1','token':1}]", OUTCOME_OK},
    };
    add_user(world, "w", 1, 0, USE_ALL);
    world->on_other = note_waiter;
    for (int i = 0; i < 9; i++) {
        set_policy(world, "w", USE_ALL);
        EXPECT(WAITS, TOKEN(1), requests[i / 3].operation, "{'queue':'%d',%s}", i, requests[i / 3].args);
        waiting = world->index;
        waiter_got = (enum outcome)0;
        set_policy(world, "w", UNRELATED);
        if (i % 3 == 0) SEND(ADMIN, "queue.enqueue", "{'queue':'%d'}", i);
        if (i % 3 == 1) SEND(NULL, "wait.cancel", "{'index':%llu,'reason':'timeout'}", waiting);
        if (i % 3 == 2) SEND(ADMIN, "queue.delete", "{'queue':'%d','force':true}", i);
        run_deferred(world);
        assert_int_equal(waiter_got, requests[i / 3].outcome);
    }
}

/* --- provisional grants --- */

/* Returns whether the wait of TOKEN(1) has resulted in a provisional grant. */
static bool begin_offer(struct coord_world *world, size_t kind, int object)
{
    char args[200];
    snprintf(args, sizeof args, waits[kind].args, object);
    SEND(ADMIN, waits[kind].take, "{%s}", args);
    EXPECT_KEYED(WAITS, TOKEN(1), args, waits[kind].take, "{%s,'wait':'1m','ttl':'1h'}", args);
    waiting = world->index;
    waiter_got = (enum outcome)0;
    world->on_other = note_waiter;
    end_wait(world, kind, object);
    return offer_is_open(&(struct apply){.rows = world->rows}, waiting);
}

static int take_offer(struct coord_world *world)
{
    waiter_got = (enum outcome)0;
    SEND(NULL, "wait.take", "{'index':%llu}", waiting);
    return outcome_facts(waiter_got)->status;
}

static void start_session(struct coord_world *world)
{
    EXPECT(OUTCOME_OK, NULL, "lease.session", "{'node':1,'ttl':'10s'}");
    world->origin = world->index << LEASE_ENTRY_BITS;
}

static void a_provisional_grant_is_checked_when_it_is_taken(void **state)
{
    struct coord_world *world = *state;
    int object = 0;
    add_user(world, "w", 1, 0, USE_ALL);
    start_session(world);
    for (size_t kind = 0; kind < KINDS_WITH_OFFERS; kind++) {
        char args[200];
        set_policy(world, "w", USE_ALL);
        assert_true(begin_offer(world, kind, ++object));
        set_policy(world, "w", USE_ALL "," UNRELATED);
        assert_in_range(take_offer(world), 200, 201);
        assert_true(begin_offer(world, kind, ++object));
        set_policy(world, "w", UNRELATED);
        assert_int_equal(take_offer(world), 403);
        snprintf(args, sizeof args, waits[kind].args, object);
        assert_in_range(outcome_facts(SEND(ADMIN, waits[kind].take, "{%s}", args))->status, 200, 201);
        assert_false(coord_world_says(world, "\"tasks\":[]"));
    }
}

static void note_no_tasks(const struct answer *answer)
{
    note_waiter(answer);
    if (answer->to_index == waiting && answer->shape)
        assert_int_equal(record_number(answer->shape, answer->data, "token"), 0);
}

static void a_revoked_provisional_grant_still_reports_finished_tasks(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    start_session(world);
    EXPECT(WAITS, TOKEN(1), "queue.next",
           "{'queue':'q','claim':{'wait':'1m','ttl':'1h'},'done':[{'id':'1','token':1}]}");
    waiting = world->index;
    world->on_other = note_waiter;
    SEND(ADMIN, "queue.enqueue", "{'queue':'q'}");
    assert_true(offer_is_open(&(struct apply){.rows = world->rows}, waiting));
    set_policy(world, "w", UNRELATED);
    world->on_other = note_no_tasks;
    assert_int_equal(take_offer(world), 200);
    SEND(ADMIN, "queue.claim", "{'queue':'q'}");
    SAYS("\"id\"");
}

static void a_claim_needs_the_right_on_each_of_its_queues(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    EXPECT(WAITS, TOKEN(1), "queue.claim_any", "{'queues':['a','b'],'wait':'1m'}");
    waiting = world->index;
    world->on_other = note_waiter;
    set_policy(world, "w", "{'path':'/queues/a','may':['use']}");
    SEND(ADMIN, "queue.enqueue", "{'queue':'b'}");
    assert_int_equal(waiter_got, OUTCOME_FORBIDDEN);
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(1), "queue.claim_any", "{'queues':['a','b']}");
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(1), "queue.next", "{'queue':'a','claim':{'queues':['a','b']}}");
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(1), "queue.next", "{'queue':'b','claim':{'queues':['a']}}");
    SEND(TOKEN(1), "txn", "{'then':[{'op':'queue.next','queue':'a','claim':{'queues':['b']}}]}");
    EXPECT(OUTCOME_OK, TOKEN(1), "queue.next", "{'queue':'a','claim':{'queues':['a']}}");
    SEND(ADMIN, "queue.claim", "{'queue':'b'}");
    SAYS("\"attempt\":1");
}

static void a_provisional_grant_ends_with_its_token(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    start_session(world);
    assert_true(begin_offer(world, 0, 1));
    EXPECT(OUTCOME_NOTHING, ADMIN, "token.delete", "{'name':'w'}");
    EXPECT_KEYED(OUTCOME_UNAUTHENTICATED, TOKEN(1), "'name':'1'", "lock.acquire",
                 "{'name':'1','wait':'1m','ttl':'1h'}");
    SEND(NULL, "wait.cancel", "{'index':%llu,'reason':'timeout'}", waiting);
    assert_int_equal(take_offer(world), 401);
}

static void level_4_does_not_check_a_provisional_grant(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    add_user(world, "w", 1, 0, USE_ALL);
    start_session(world);
    assert_true(begin_offer(world, 0, 1));
    set_policy(world, "w", UNRELATED);
    assert_int_equal(take_offer(world), 201);
}

/* --- a token that is deleted and created again --- */

static void a_new_token_of_the_same_name_is_another_identity(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    EXPECT_KEYED(OUTCOME_CREATED, TOKEN(1), "k", "lease.create", ADD_ON_EXPIRE);
    ull lease = world->index;
    EXPECT(OUTCOME_CREATED, TOKEN(1), "lock.acquire", "{'name':'a'}");
    EXPECT(OUTCOME_CREATED, TOKEN(1), "election.campaign", "{'name':'a','candidate':'c'}");
    EXPECT(OUTCOME_CREATED, TOKEN(1), "once.begin", "{'name':'a'}");
    EXPECT(OUTCOME_CREATED, TOKEN(1), "barrier.enter", "{'name':'a','id':'1','parties':1}");
    begin_wait(world, TOKEN(1), 3, 1);
    EXPECT(OUTCOME_NOTHING, ADMIN, "token.delete", "{'name':'w'}");
    add_user(world, "w", 2, 0, USE_ALL);
    assert_int_equal(end_wait(world, 3, 1), 401);
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(2), "lease.revoke", "{'id':'L%llx00000'}", lease);
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(2), "kv.put", "{'key':'a','lease':'L%llx00000'}", lease);
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(2), "lock.release", "{'name':'a','token':%llu}", lease + 1);
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(2), "election.resign", "{'name':'a','token':%llu}", lease + 2);
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(2), "once.fail", "{'name':'a','token':%llu}", lease + 3);
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(2), "barrier.leave", "{'name':'a','id':'1','token':%llu}", lease + 4);
    EXPECT_KEYED(OUTCOME_CREATED, TOKEN(2), "k", "lease.create", ADD_ON_EXPIRE);
    assert_false(world->replayed);
    assert_false(on_expire_runs(world, lease));
}

/* --- rotation --- */

static void rotate(struct coord_world *world, unsigned number, const char *grace)
{
    world->secret = secret(number);
    EXPECT(OUTCOME_OK, ADMIN, "token.rotate", "{'name':'w','grace':'%s'}", grace);
}

static bool is_valid(struct coord_world *world, unsigned number)
{
    return SEND(TOKEN(number), "auth.me", "{}") == OUTCOME_OK;
}

static void an_old_secret_is_valid_for_its_grace_period(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    rotate(world, 2, "10s");
    SAYS("\"expires\":null");
    SAYS("\"grace_ends\":\"2023-11-14T22:13:30");
    rotate(world, 3, "20s");
    pass_time(world, 9999);
    assert_true(is_valid(world, 1) && is_valid(world, 2) && is_valid(world, 3));
    pass_time(world, 1);
    assert_true(!is_valid(world, 1) && is_valid(world, 2) && is_valid(world, 3));
    rotate(world, 4, "0");
    SAYS("\"grace_ends\":null");
    assert_true(!is_valid(world, 2) && !is_valid(world, 3) && is_valid(world, 4));
    rotate(world, 5, "1h");
    EXPECT(OUTCOME_NOTHING, ADMIN, "token.delete", "{'name':'w'}");
    assert_true(!is_valid(world, 4) && !is_valid(world, 5));
    assert_true(coord_timer_ms(world->rows) == UINT64_MAX);
    EXPECT(OUTCOME_TOKEN_NOT_FOUND, ADMIN, "token.rotate", "{'name':'w'}");
}

static void the_identity_outlives_its_secrets(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    add_user(world, "w", 1, 0, USE_ALL);
    SEND(TOKEN(1), "lease.create", ADD_ON_EXPIRE);
    ull from_level_4 = world->index;
    level_begin(world->rows, 5);
    rotate(world, 2, "0");
    EXPECT_KEYED(OUTCOME_CREATED, TOKEN(2), "k", "lease.create", ADD_ON_EXPIRE);
    ull lease = world->index;
    EXPECT(OUTCOME_CREATED, TOKEN(2), "lock.acquire", "{'name':'a'}");
    begin_wait(world, TOKEN(2), 0, 1);
    for (unsigned number = 3; number <= 150; number++) rotate(world, number, "0");
    assert_int_equal(end_wait(world, 0, 1), 201);
    EXPECT(OUTCOME_OK, TOKEN(150), "lock.release", "{'name':'a','token':%llu}", lease + 1);
    EXPECT_KEYED(OUTCOME_CREATED, TOKEN(150), "k", "lease.create", ADD_ON_EXPIRE);
    assert_true(world->replayed);
    assert_true(on_expire_runs(world, lease) && on_expire_runs(world, from_level_4));
}

static void rotation_starts_the_lifetime_again(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 10000, USE_ALL);
    for (unsigned number = 2; number <= 3; number++) {
        pass_time(world, 9000);
        rotate(world, number, "1h");
    }
    pass_time(world, 9999);
    assert_true(is_valid(world, 3));
    pass_time(world, 1);
    assert_true(!is_valid(world, 3) && !is_valid(world, 1));
    assert_true(coord_timer_ms(world->rows) == UINT64_MAX);
}

static void rotation_rejects_what_it_cannot_do(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, USE_ALL);
    EXPECT(OUTCOME_TXN_REFUSED, ADMIN, "txn", "{'then':[{'op':'token.rotate','name':'w'}]}");
    for (unsigned number = 2; number <= 100; number++) rotate(world, number, "1h");
    world->secret = secret(101);
    EXPECT(OUTCOME_SENSELESS, ADMIN, "token.rotate", "{'name':'w'}");
    assert_true(is_valid(world, 2) && !is_valid(world, 101));
    rotate(world, 101, "0");
}

/* --- admin tokens --- */

static ull start_node(struct coord_world *world, unsigned node)
{
    EXPECT(OUTCOME_OK, NULL, "lease.session", "{'node':%u,'ttl':'10s'}", node);
    return world->index;
}

static void report(struct coord_world *world, unsigned node, const char *ids)
{
    EXPECT(OUTCOME_OK, NULL, "auth.admins", "{'node':%u,'ids':'%s'}", node, ids);
}

/* Whether an on_expire action that was stored with this admin token would run now. */
static bool acts(struct coord_world *world, const char *id)
{
    EXPECT(OUTCOME_CREATED, ADMIN_WITH(id), "lease.create", ADD_ON_EXPIRE);
    return on_expire_runs(world, world->index);
}

static void a_replaced_admin_token_does_nothing_more(void **state)
{
    struct coord_world *world = *state;
    SEND(NULL, "auth.begin", "{}");
    for (unsigned node = 1; node <= 2; node++) {
        start_node(world, node);
        report(world, node, "oldtoken");
    }
    begin_wait(world, ADMIN_WITH("oldtoken"), 3, 1);
    report(world, 1, "newtokenoldtoken");
    assert_true(acts(world, "oldtoken") && acts(world, "newtoken") && acts(world, ""));
    report(world, 1, "newtoken");
    assert_true(acts(world, "oldtoken")); /* The other node still accepts it. */
    report(world, 2, "newtoken");
    assert_true(!acts(world, "oldtoken") && acts(world, "newtoken") && !acts(world, ""));
    assert_int_equal(end_wait(world, 3, 1), 401);
}

static void a_stopped_node_keeps_no_old_admin_token_alive(void **state)
{
    struct coord_world *world = *state;
    SEND(NULL, "auth.begin", "{}");
    ull first = start_node(world, 1), second = start_node(world, 2);
    report(world, 1, "oldtoken");
    report(world, 2, "newtoken");
    expire_lease(world, first);
    assert_true(!acts(world, "oldtoken") && acts(world, "newtoken"));
    report(world, 2, "newtokenthirdone");
    expire_lease(world, second);
    assert_true(!acts(world, "oldtoken") && acts(world, "newtoken"));
}

/* --- schedules --- */

#define SCHEDULER "{'path':'/schedules/s','may':['manage']}"
#define SCHEDULE "{'schedule':'s','queue':'q','every':'10s','overlap':'allow'}"

static bool fires(struct coord_world *world)
{
    pass_time(world, 10000);
    SEND(ADMIN, "queue.claim", "{'queue':'q','ttl':'1h'}");
    return coord_world_says(world, "\"id\"");
}

static void a_schedule_fires_with_the_rights_of_who_set_it(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, SCHEDULER "," USE_ALL);
    EXPECT(OUTCOME_CREATED, TOKEN(1), "schedule.put", SCHEDULE);
    SAYS("\"by\":\"w\"");
    rotate(world, 2, "0");
    assert_true(fires(world));
    set_policy(world, "w", SCHEDULER);
    assert_false(fires(world));
    SEND(ADMIN, "schedule.get", "{'schedule':'s'}");
    SAYS("w set this schedule but may no longer use its queue");
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(2), "schedule.run", "{'schedule':'s'}");
    set_policy(world, "w", SCHEDULER "," USE_ALL);
    assert_true(fires(world));
    EXPECT(OUTCOME_NOTHING, ADMIN, "token.delete", "{'name':'w'}");
    assert_false(fires(world));
    EXPECT(OUTCOME_OK, ADMIN_WITH("oldtoken"), "schedule.patch", "{'schedule':'s'}");
    start_node(world, 1);
    report(world, 1, "newtoken");
    assert_true(fires(world));
}

static void a_schedule_cancels_only_in_queues_that_it_may_use(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, SCHEDULER ",{'path':'/queues/own','may':['use']}");
    EXPECT(OUTCOME_CREATED, ADMIN, "schedule.put", SCHEDULE);
    assert_true(fires(world));
    SEND(ADMIN, "schedule.delete", "{'schedule':'s'}");
    EXPECT(OUTCOME_CREATED, TOKEN(1), "schedule.put",
           "{'schedule':'s','queue':'own','every':'10s','overlap':'cancel_running'}");
    pass_time(world, 10000);
    SEND(ADMIN, "queue.get_task", "{'queue':'q','id':'1'}");
    SAYS("\"cancel_requested\":false");
    set_policy(world, "w", SCHEDULER "," USE_ALL);
    pass_time(world, 10000);
    SEND(ADMIN, "queue.get_task", "{'queue':'q','id':'1'}");
    SAYS("\"cancel_requested\":true");
}

static void a_schedule_of_level_4_keeps_firing(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    add_user(world, "w", 1, 0, SCHEDULER "," USE_ALL);
    EXPECT(OUTCOME_CREATED, TOKEN(1), "schedule.put", SCHEDULE);
    level_begin(world->rows, 5);
    EXPECT(OUTCOME_NOTHING, ADMIN, "token.delete", "{'name':'w'}");
    assert_true(fires(world));
}

/* --- dead-letter queues --- */

#define QUEUE_MANAGER "{'path':'/queues/q','may':['manage']}"
#define WITH_DEAD_LETTER "{'queue':'q','dead_letter':'dead','max_attempts':1}"

static bool copies_dead_task(struct coord_world *world)
{
    EXPECT(OUTCOME_CREATED, ADMIN, "queue.enqueue", "{'queue':'q'}");
    EXPECT(OUTCOME_OK, ADMIN, "queue.claim", "{'queue':'q'}");
    ull token = world->index,
        id = strtoull(strstr((const char *)world->answer.data, "\"id\":\"") + 6, NULL, 10);
    EXPECT(OUTCOME_OK, ADMIN, "queue.fail", "{'queue':'q','id':'%llu','token':%llu}", id, token);
    SEND(ADMIN, "queue.claim", "{'queue':'dead','ttl':'1h'}");
    return coord_world_says(world, "\"id\"");
}

static void dead_tasks_are_copied_with_the_rights_of_who_set_the_target(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, QUEUE_MANAGER "," USE_ALL);
    add_user(world, "other", 2, 0, QUEUE_MANAGER "," USE_ALL);
    EXPECT(OUTCOME_CREATED, TOKEN(1), "queue.put", WITH_DEAD_LETTER);
    assert_true(copies_dead_task(world));
    set_policy(world, "w", QUEUE_MANAGER);
    assert_false(copies_dead_task(world));
    EXPECT(OUTCOME_OK, TOKEN(1), "queue.put", WITH_DEAD_LETTER);
    EXPECT(OUTCOME_OK, TOKEN(2), "queue.patch", "{'queue':'q','max_len':100}");
    assert_false(copies_dead_task(world));
    EXPECT(OUTCOME_OK, TOKEN(2), "queue.patch", "{'queue':'q','dead_letter':'dead'}");
    EXPECT(OUTCOME_OK, TOKEN(1), "queue.put", WITH_DEAD_LETTER);
    assert_true(copies_dead_task(world));
    EXPECT(OUTCOME_NOTHING, ADMIN, "token.delete", "{'name':'other'}");
    assert_false(copies_dead_task(world));
    EXPECT(OUTCOME_OK, ADMIN, "queue.put", WITH_DEAD_LETTER);
    assert_true(copies_dead_task(world));
}

static void returning_a_copy_needs_the_right_to_manage_its_source(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, "{'path':'/queues/dead','may':['manage']}," USE_ALL);
    add_user(world, "both", 2, 0, "{'path':'/queues/dead','may':['manage']}," QUEUE_MANAGER);
    EXPECT(OUTCOME_CREATED, ADMIN, "queue.put", WITH_DEAD_LETTER);
    assert_true(copies_dead_task(world));
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(1), "queue.redrive", "{'queue':'dead'}");
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(1), "queue.redrive", "{'queue':'dead','id':'2'}");
    EXPECT(OUTCOME_OK, TOKEN(2), "queue.redrive", "{'queue':'dead'}");
}

static void a_forbidden_redrive_returns_no_copy(void **state)
{
    struct coord_world *world = *state;
    add_user(world, "w", 1, 0, "{'path':'/queues/dead','may':['manage']}," QUEUE_MANAGER);
    EXPECT(OUTCOME_CREATED, ADMIN, "queue.put", WITH_DEAD_LETTER);
    assert_true(copies_dead_task(world));
    EXPECT(OUTCOME_OK, ADMIN, "queue.release", "{'queue':'dead','id':'2','token':%d}", (int)world->index);
    EXPECT(OUTCOME_CREATED, ADMIN, "queue.put", "{'queue':'other','max_attempts':1,'dead_letter':'dead'}");
    EXPECT(OUTCOME_CREATED, ADMIN, "queue.enqueue", "{'queue':'other'}");
    EXPECT(OUTCOME_OK, ADMIN, "queue.claim", "{'queue':'other'}");
    EXPECT(OUTCOME_OK, ADMIN, "queue.fail", "{'queue':'other','id':'3','token':%d}", (int)world->index);
    EXPECT(OUTCOME_FORBIDDEN, TOKEN(1), "queue.redrive", "{'queue':'dead'}");
    EXPECT(OUTCOME_OK, ADMIN, "queue.redrive", "{'queue':'dead'}");
    assert_true(coord_world_says(world, "\"redriven\":2"));
}

static void a_dead_letter_queue_of_level_4_keeps_receiving(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    add_user(world, "w", 1, 0, QUEUE_MANAGER "," USE_ALL);
    EXPECT(OUTCOME_CREATED, TOKEN(1), "queue.put", WITH_DEAD_LETTER);
    level_begin(world->rows, 5);
    EXPECT(OUTCOME_NOTHING, ADMIN, "token.delete", "{'name':'w'}");
    assert_true(copies_dead_task(world));
}

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        COORD_TEST(every_kind_of_wait_is_checked_again),
        COORD_TEST(a_wait_for_several_locks_needs_all_of_them),
        COORD_TEST(a_timeout_tells_a_revoked_waiter_nothing),
        COORD_TEST(waits_are_served_when_access_control_ends),
        COORD_TEST(level_4_checks_only_the_name_of_a_waiter),
        COORD_TEST(a_wait_for_tasks_reports_the_revocation_or_what_it_finished),
        COORD_TEST(a_provisional_grant_is_checked_when_it_is_taken),
        COORD_TEST(a_revoked_provisional_grant_still_reports_finished_tasks),
        COORD_TEST(a_provisional_grant_ends_with_its_token),
        COORD_TEST(a_claim_needs_the_right_on_each_of_its_queues),
        COORD_TEST(level_4_does_not_check_a_provisional_grant),
        COORD_TEST(a_new_token_of_the_same_name_is_another_identity),
        COORD_TEST(an_old_secret_is_valid_for_its_grace_period),
        COORD_TEST(the_identity_outlives_its_secrets),
        COORD_TEST(rotation_starts_the_lifetime_again),
        COORD_TEST(rotation_rejects_what_it_cannot_do),
        COORD_TEST(a_replaced_admin_token_does_nothing_more),
        COORD_TEST(a_stopped_node_keeps_no_old_admin_token_alive),
        COORD_TEST(a_schedule_fires_with_the_rights_of_who_set_it),
        COORD_TEST(a_schedule_cancels_only_in_queues_that_it_may_use),
        COORD_TEST(a_schedule_of_level_4_keeps_firing),
        COORD_TEST(dead_tasks_are_copied_with_the_rights_of_who_set_the_target),
        COORD_TEST(returning_a_copy_needs_the_right_to_manage_its_source),
        COORD_TEST(a_forbidden_redrive_returns_no_copy),
        COORD_TEST(a_dead_letter_queue_of_level_4_keeps_receiving),
    };
    rows_memory_copies = true;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
