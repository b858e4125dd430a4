// links: api lib support
/* Access control: every operation says what it needs, rules allow what they say, and nobody gets more. */
#include "coord/access/access.h"
#include "coord/grant/former.h"
#include "coord/level.h"
#include "coord/primitive/backup.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

static uint8_t digests[2][ACCESS_DIGEST_SIZE] = {{1}, {2}};
static const struct caller nobody, admin = {.kind = CALLER_ADMIN},
                                   ci = {.kind = CALLER_TOKEN, .key = {digests[0], ACCESS_DIGEST_SIZE}},
                                   lost = {.kind = CALLER_TOKEN, .key = {digests[1], ACCESS_DIGEST_SIZE}},
                                   web = {.kind = CALLER_CERTIFICATE, .key = {(const uint8_t *)"web", 3}};

static enum outcome as(struct coord_world *world, const struct caller *caller, const char *name,
                       const char *json)
{
    world->caller = caller;
    bool reads = operation_by_name(slice_text(name))->kind == OPERATION_QUERY;
    return reads ? coord_world_ask(world, name, json) : coord_world_do(world, name, json);
}

static void begin(struct coord_world *world)
{
    world->secret = ci.key;
    assert_int_equal(as(world, NULL, "auth.begin", "{}"), OUTCOME_OK);
    assert_int_equal(
        as(world, &admin, "policy.put",
           "{\"name\":\"builds\",\"rules\":[{\"path\":\"/locks/ci-*\",\"may\":[\"read\",\"use\"]},"
           "{\"path\":\"/kv/app\",\"may\":[\"read\"]}]}"),
        OUTCOME_OK);
    assert_int_equal(
        as(world, &admin, "token.create", "{\"name\":\"ci\",\"policies\":[\"builds\"],\"ttl\":\"1h\"}"),
        OUTCOME_CREATED);
}

/* Two tokens that may use the same things: who is `lost` elsewhere is "other" here. */
static void begin_two(struct coord_world *world, const char *rules)
{
    char json[600];
    begin(world);
    snprintf(json, sizeof json, "{\"name\":\"builds\",\"rules\":[%s]}", rules);
    assert_int_equal(as(world, &admin, "policy.put", json), OUTCOME_OK);
    world->secret = lost.key;
    as(world, &admin, "token.create", "{\"name\":\"other\",\"policies\":[\"builds\"]}");
}

static void begin_small(struct coord_world *world)
{
    begin_two(world, "{\"path\":\"/once/*\",\"may\":[\"use\"]},{\"path\":\"/barriers/*\",\"may\":[\"use\"]}");
}

/* Whoever adds an operation says what it needs; its paths are made of arguments that it has. */
static void each_operation_says_what_it_needs(void **state)
{
    struct arena *arena = &((struct coord_world *)*state)->arena;
    struct buffer path = {0};
    bool prefix;
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            bool asked = operation->path || (operation->flags & OPERATION_TXN);
            if (asked && !operation->may) fail_msg("%s does not say what it needs", operation->name);
            if (operation->may == MAY_ANYBODY || operation->may == MAY_OWN || operation->may == MAY_PARTS ||
                !operation->may) {
                assert_null(operation->on);
                continue;
            }
            assert_non_null(operation->on);
            void *args = arena_alloc(arena, operation->args->size);
            operation_object(operation, operation->on, args, 0, &path, &prefix);
            assert_true(!path.size || path.data[0] == '/');
            assert_true(operation->may != MAY_LIST || prefix);
        }
    buffer_free(&path);
}

static void all_is_allowed_while_it_is_off(void **state)
{
    struct coord_world *world = *state;
    assert_int_equal(as(world, &nobody, "lock.acquire", "{\"name\":\"a\"}"), OUTCOME_CREATED);
    assert_int_equal(as(world, &lost, "lock.break", "{\"name\":\"a\"}"), OUTCOME_OK);
    assert_int_equal(as(world, &lost, "auth.me", "{}"), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"access_control\":false,\"all\":true"));
}

static void a_token_may_what_its_policies_say(void **state)
{
    struct coord_world *world = *state;
    static const struct {
        const struct caller *caller;
        const char *name, *json;
        enum outcome outcome;
    } cases[] = {
        {&ci, "lock.acquire", "{\"name\":\"ci-1\"}", OUTCOME_CREATED},
        {&ci, "lock.get", "{\"name\":\"ci-1\"}", OUTCOME_OK},
        {&ci, "lock.break", "{\"name\":\"ci-1\"}", OUTCOME_FORBIDDEN},
        {&ci, "lock.acquire", "{\"name\":\"deploy\"}", OUTCOME_FORBIDDEN},
        {&ci, "lock.acquire_many", "{\"names\":[\"ci-2\",\"deploy\"]}", OUTCOME_FORBIDDEN},
        {&ci, "lock.acquire_many", "{\"names\":[\"ci-2\",\"ci-3\"]}", OUTCOME_CREATED},
        {&ci, "lease.create", "{}", OUTCOME_CREATED},
        {&web, "lease.create", "{}", OUTCOME_FORBIDDEN},
        {&nobody, "lease.create", "{}", OUTCOME_UNAUTHENTICATED},
        {&ci, "kv.get", "{\"key\":\"app/x\"}", OUTCOME_KEY_NOT_FOUND},
        {&ci, "kv.get", "{\"key\":\"apps\"}", OUTCOME_FORBIDDEN},
        {&ci, "kv.put", "{\"key\":\"app/x\",\"value\":\"1\"}", OUTCOME_FORBIDDEN},
        {&ci, "kv.list", "{\"prefix\":\"\"}", OUTCOME_OK},
        {&ci, "queue.list", "{}", OUTCOME_FORBIDDEN},
        {&ci, "kv.compare", "{\"prefix\":\"ap\",\"exists\":false}", OUTCOME_FORBIDDEN},
        {&ci, "auth.me", "{}", OUTCOME_OK},
        {&ci, "policy.put", "{\"name\":\"builds\",\"rules\":[]}", OUTCOME_FORBIDDEN},
        {&nobody, "lock.get", "{\"name\":\"ci-1\"}", OUTCOME_UNAUTHENTICATED},
        {&lost, "lock.get", "{\"name\":\"ci-1\"}", OUTCOME_UNAUTHENTICATED},
        {&lost, "auth.me", "{}", OUTCOME_UNAUTHENTICATED},
        {&web, "lock.get", "{\"name\":\"ci-1\"}", OUTCOME_FORBIDDEN},
        {&admin, "lock.break", "{\"name\":\"ci-1\"}", OUTCOME_OK},
    };
    begin(world);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        enum outcome outcome = as(world, cases[i].caller, cases[i].name, cases[i].json);
        if (outcome != cases[i].outcome)
            fail_msg("%s %s: %d %s", cases[i].name, cases[i].json, outcome, (const char *)world->answer.data);
    }
}

static void nothing_hides_in_a_transaction(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    assert_int_equal(as(world, &ci, "txn", "{\"then\":[{\"op\":\"lock.acquire\",\"name\":\"ci-1\"}]}"),
                     OUTCOME_OK);
    assert_int_equal(
        as(world, &ci, "txn",
           "{\"then\":[{\"op\":\"lock.acquire\",\"name\":\"ci-2\"}],"
           "\"else\":[{\"op\":\"txn\",\"then\":[{\"op\":\"kv.put\",\"key\":\"app\",\"value\":\"1\"}]}]}"),
        OUTCOME_FORBIDDEN);
    assert_true(coord_world_says(world, "\"path\":\"/kv/app\",\"needs\":\"use\""));
    assert_int_equal(
        as(world, &ci, "txn", "{\"if\":[{\"op\":\"kv.compare\",\"key\":\"secret\",\"value\":\"1\"}]}"),
        OUTCOME_FORBIDDEN);
    assert_int_equal(as(world, &ci, "wait", "{\"until\":[\"key:secret:exists\"]}"), OUTCOME_FORBIDDEN);
    assert_int_equal(as(world, &ci, "wait", "{\"until\":[\"lock:ci-1:free\"]}"), OUTCOME_UNCHANGED);
}

static void lists_show_what_may_be_read(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    as(world, &admin, "lock.acquire_many", "{\"names\":[\"a\",\"ci-1\",\"deploy\"]}");
    as(world, &admin, "kv.put", "{\"key\":\"app/a\",\"value\":\"1\"}");
    as(world, &admin, "kv.put", "{\"key\":\"apple\",\"value\":\"1\"}");
    assert_int_equal(as(world, &ci, "lock.list", "{}"), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"name\":\"ci-1\""));
    assert_false(coord_world_says(world, "deploy"));
    assert_int_equal(as(world, &ci, "kv.list", "{\"count_only\":true}"), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"count\":1"));
    assert_int_equal(as(world, &ci, "txn", "{\"then\":[{\"op\":\"lock.list\"},{\"op\":\"kv.list\"}]}"),
                     OUTCOME_OK);
    assert_false(coord_world_says(world, "deploy") || coord_world_says(world, "apple"));
}

static void what_is_revoked_or_expires_is_over(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    as(world, &admin, "policy.put", "{\"name\":\"builds\",\"rules\":[]}");
    assert_int_equal(as(world, &ci, "lock.acquire", "{\"name\":\"ci-1\"}"), OUTCOME_FORBIDDEN);
    assert_int_equal(as(world, &admin, "token.create", "{\"name\":\"ci\"}"), OUTCOME_TOKEN_EXISTS);
    assert_int_equal(as(world, &admin, "token.delete", "{\"name\":\"ci\"}"), OUTCOME_NOTHING);
    assert_int_equal(as(world, &ci, "lock.acquire", "{\"name\":\"ci-1\"}"), OUTCOME_UNAUTHENTICATED);
    assert_int_equal(as(world, &admin, "token.create", "{\"name\":\"ci\",\"ttl\":\"1s\"}"), OUTCOME_CREATED);
    assert_int_equal(as(world, &ci, "auth.me", "{}"), OUTCOME_OK);
    world->time_ms += 1000;
    as(world, NULL, "due", "{}");
    assert_int_equal(as(world, &ci, "auth.me", "{}"), OUTCOME_UNAUTHENTICATED);
    assert_int_equal(as(world, &admin, "auth.end", "{}"), OUTCOME_NOTHING);
    assert_int_equal(as(world, &nobody, "lock.acquire", "{\"name\":\"ci-1\"}"), OUTCOME_CREATED);
}

/* Who may make tokens gives them no more than it has. */
static void nobody_gives_more_than_it_has(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    as(world, &admin, "policy.put",
       "{\"name\":\"all\",\"rules\":[{\"path\":\"*\",\"may\":[\"read\",\"use\",\"manage\"]}]}");
    as(world, &admin, "policy.put",
       "{\"name\":\"builds\",\"rules\":[{\"path\":\"/auth/tokens/ci-*\",\"may\":[\"manage\"]}]}");
    world->secret = lost.key;
    assert_int_equal(as(world, &ci, "token.create", "{\"name\":\"ci-2\",\"policies\":[\"all\"]}"),
                     OUTCOME_FORBIDDEN);
    assert_int_equal(as(world, &ci, "token.create", "{\"name\":\"x\",\"policies\":[]}"), OUTCOME_FORBIDDEN);
    assert_int_equal(as(world, &ci, "token.create", "{\"name\":\"ci-2\",\"policies\":[\"builds\"]}"),
                     OUTCOME_CREATED);
    assert_int_equal(as(world, &admin, "token.get", "{\"name\":\"ci-2\"}"), OUTCOME_OK);
    assert_true(coord_world_says(world, "\"by\":\"ci\""));
}

static void rules_that_allow_nothing_are_refused(void **state)
{
    struct coord_world *world = *state;
    static const char *const wrong[] = {"{\"path\":\"/lock/a\",\"may\":[\"use\"]}",
                                        "{\"path\":\"a\",\"may\":[\"use\"]}",
                                        "{\"path\":\"/locks/a\",\"may\":[\"write\"]}"},
                             *const right[] = {"{\"path\":\"*\",\"may\":[\"read\"]}",
                                               "{\"path\":\"/lo*\",\"may\":[\"read\"]}",
                                               "{\"path\":\"/cluster\",\"may\":[\"operate\"]}",
                                               "{\"path\":\"/groups/web/members/n1\",\"may\":[\"use\"]}"};
    char json[200];
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        snprintf(json, sizeof json, "{\"name\":\"p\",\"rules\":[%s]}", wrong[i]);
        assert_int_equal(as(world, &admin, "policy.put", json), OUTCOME_SENSELESS);
    }
    for (size_t i = 0; i < sizeof right / sizeof *right; i++) {
        snprintf(json, sizeof json, "{\"name\":\"p\",\"rules\":[%s]}", right[i]);
        assert_int_equal(as(world, &admin, "policy.put", json), OUTCOME_OK);
    }
}

/* What somebody has taken is nobody else's, though others know the token and may use the object. */
static void what_is_taken_is_ones_own(void **state)
{
    struct coord_world *world = *state;
    static const struct {
        const char *name, *json;
    } others[] = {
        {"lock.release", "{\"name\":\"ci-1\",\"token\":%llu}"},
        {"lock.extend", "{\"name\":\"ci-1\",\"token\":%llu,\"ttl\":60000}"},
        {"lock.transfer", "{\"name\":\"ci-1\",\"token\":%llu,\"to\":\"x\"}"},
        {"lock.acquire", "{\"name\":\"ci-2\",\"lease\":\"L%llx00000\"}"},
        {"lease.revoke", "{\"id\":\"L%llx00000\"}"},
    };
    char json[200];
    begin(world);
    world->secret = lost.key;
    as(world, &admin, "token.create", "{\"name\":\"other\",\"policies\":[\"builds\"]}");
    assert_int_equal(as(world, &ci, "lock.acquire", "{\"name\":\"ci-1\"}"), OUTCOME_CREATED);
    unsigned long long token = world->index;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        snprintf(json, sizeof json, others[i].json, token);
        if (as(world, &lost, others[i].name, json) != OUTCOME_FORBIDDEN)
            fail_msg("%s: %s", others[i].name, (const char *)world->answer.data);
    }
    as(world, &lost, "lock.get", "{\"name\":\"ci-1\"}");
    assert_true(coord_world_says(world, "\"by\":\"ci\""));
    snprintf(json, sizeof json, others[0].json, token);
    assert_int_equal(as(world, &ci, "lock.release", json), OUTCOME_OK);
}

/* A grant after a wait is for who had asked, if that is still somebody. */
static void waits_remember_who_asked(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    as(world, &admin, "lock.acquire", "{\"name\":\"ci-1\",\"ttl\":\"1h\"}");
    unsigned long long token = world->index;
    assert_int_equal(as(world, &ci, "lock.acquire", "{\"name\":\"ci-1\",\"wait\":\"1m\"}"), 0);
    assert_int_equal(as(world, &ci, "lock.acquire", "{\"name\":\"ci-1\",\"wait\":\"1m\"}"), 0);
    char json[100];
    snprintf(json, sizeof json, "{\"name\":\"ci-1\",\"token\":%llu}", token);
    assert_int_equal(as(world, &admin, "lock.release", json), OUTCOME_OK);
    as(world, &admin, "lock.get", "{\"name\":\"ci-1\"}");
    assert_true(coord_world_says(world, "\"by\":\"ci\""));
    as(world, &admin, "token.delete", "{\"name\":\"ci\"}");
    as(world, &admin, "lock.break", "{\"name\":\"ci-1\"}");
    assert_int_equal(world->other_outcome, OUTCOME_UNAUTHENTICATED);
}

/* The same of work that is done once, and of places at a barrier. */
static void others_do_not_end_ones_work(void **state)
{
    struct coord_world *world = *state;
    static const char *const others[][2] = {
        {"once.fail", "{\"name\":\"a\",\"token\":%llu}"},
        {"once.complete", "{\"name\":\"a\",\"token\":%llu}"},
        {"barrier.leave", "{\"name\":\"b\",\"id\":\"1\",\"token\":%llu}"},
        {"barrier.enter", "{\"name\":\"b\",\"id\":\"1\",\"parties\":1}"},
    };
    char json[200];
    begin_small(world);
    assert_int_equal(as(world, &ci, "once.begin", "{\"name\":\"a\"}"), OUTCOME_CREATED);
    unsigned long long token = world->index;
    assert_int_equal(as(world, &ci, "barrier.enter", "{\"name\":\"b\",\"id\":\"1\",\"parties\":1}"),
                     OUTCOME_CREATED);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        snprintf(json, sizeof json, others[i][1], token + i / 2);
        if (as(world, &lost, others[i][0], json) != OUTCOME_FORBIDDEN)
            fail_msg("%s: %s", others[i][0], (const char *)world->answer.data);
    }
    snprintf(json, sizeof json, others[0][1], token);
    assert_int_equal(as(world, &ci, "once.fail", json), OUTCOME_OK);
    snprintf(json, sizeof json, others[2][1], token + 1);
    assert_int_equal(as(world, &ci, "barrier.leave", json), OUTCOME_OK);
}

/* One whose token was revoked cannot come in when the barrier opens: nobody waits for it for ever. */
static void a_barrier_does_not_wait_for_who_may_not_come(void **state)
{
    struct coord_world *world = *state;
    char json[200];
    begin_small(world);
    as(world, &admin, "barrier.enter", "{\"name\":\"b\",\"id\":\"1\",\"parties\":1}");
    unsigned long long token = world->index;
    as(world, &ci, "barrier.enter", "{\"name\":\"b\",\"id\":\"2\",\"parties\":1,\"wait\":\"1m\"}");
    as(world, &admin, "barrier.enter", "{\"name\":\"b\",\"id\":\"3\",\"parties\":1,\"wait\":\"1m\"}");
    as(world, &admin, "token.delete", "{\"name\":\"ci\"}");
    snprintf(json, sizeof json, "{\"name\":\"b\",\"id\":\"1\",\"token\":%llu}", token);
    assert_int_equal(as(world, &admin, "barrier.leave", json), OUTCOME_OK);
    assert_int_equal(world->others, 2);
    assert_int_equal(world->other_outcome, OUTCOME_BARRIER_BROKEN);
}

/* What a transaction sets free is granted in the next entry: in that the wait may end, and is still that of
 * who asked. */
static void the_last_moment_of_a_wait_is_as_good(void **state)
{
    struct coord_world *world = *state;
    char json[200];
    begin_small(world);
    for (int revoked = 0; revoked < 2; revoked++) {
        snprintf(json, sizeof json, "{\"name\":\"%d\"}", revoked);
        as(world, &admin, "once.begin", json);
        unsigned long long token = world->index;
        snprintf(json, sizeof json, "{\"name\":\"%d\",\"wait\":\"1m\"}", revoked);
        assert_int_equal(as(world, &ci, "once.begin", json), 0);
        if (revoked) as(world, &admin, "token.delete", "{\"name\":\"ci\"}");
        snprintf(json, sizeof json, "{\"then\":[{\"op\":\"once.fail\",\"name\":\"%d\",\"token\":%llu}]}",
                 revoked, token);
        assert_int_equal(as(world, &admin, "txn", json), OUTCOME_OK);
        snprintf(json, sizeof json, "{\"index\":%llu,\"reason\":\"timeout\"}", token + 1);
        as(world, NULL, "wait.cancel", json);
        assert_int_equal(world->other_outcome, revoked ? OUTCOME_UNAUTHENTICATED : OUTCOME_CREATED);
        snprintf(json, sizeof json, "{\"name\":\"%d\",\"token\":%llu}", revoked,
                 (unsigned long long)world->index);
        if (!revoked) assert_int_equal(as(world, &lost, "once.fail", json), OUTCOME_FORBIDDEN);
    }
}

struct attempt {
    const struct caller *caller;
    const char *name, *json; /* %llu: `number` */
    enum outcome outcome;
};

static void try_all(struct coord_world *world, const struct attempt *attempts, size_t count,
                    unsigned long long number)
{
    char json[300];
    for (size_t i = 0; i < count; i++) {
        snprintf(json, sizeof json, attempts[i].json, number);
        enum outcome outcome = as(world, attempts[i].caller, attempts[i].name, json);
        if (outcome != attempts[i].outcome)
            fail_msg("%s %s: %d %s", attempts[i].name, json, outcome, (const char *)world->answer.data);
    }
}
#define TRY_ALL(world, attempts, number)                                                                     \
    try_all(world, attempts, sizeof(attempts) / sizeof *(attempts), number)

/* What was taken while access control was off is anybody's who may use it. */
static void who_only_reads_ends_nothing(void **state)
{
    struct coord_world *world = *state;
    static const struct attempt attempts[] = {
        {&ci, "lock.get", "{\"name\":\"a\"}", OUTCOME_OK},
        {&ci, "lock.release_many", "{\"lease\":\"L%llx00000\",\"token\":8}", OUTCOME_FORBIDDEN},
        {&ci, "lease.revoke", "{\"id\":\"L%llx00000\"}", OUTCOME_FORBIDDEN},
        {&web, "lease.revoke", "{\"id\":\"L%llx00000\"}", OUTCOME_FORBIDDEN},
        {&admin, "lock.release_many", "{\"lease\":\"L%llx00000\",\"token\":8}", OUTCOME_OK},
    };
    assert_int_equal(as(world, &nobody, "lock.acquire", "{\"name\":\"a\"}"), OUTCOME_CREATED);
    unsigned long long token = world->index;
    assert_int_equal(token, 8);
    begin_two(world, "{\"path\":\"/locks/*\",\"may\":[\"read\"]}");
    TRY_ALL(world, attempts, token);
}

/* Who died and is back has the same identity, not only the same name. */
static void nobody_takes_over_from_another(void **state)
{
    struct coord_world *world = *state;
    static const struct attempt attempts[] = {
        {&ci, "lock.acquire", "{\"name\":\"a\",\"owner\":\"me\"}", OUTCOME_CREATED},
        {&lost, "lock.acquire", "{\"name\":\"a\",\"owner\":\"me\",\"on_conflict\":\"takeover\"}",
         OUTCOME_LOCK_HELD},
        {&ci, "lock.acquire", "{\"name\":\"a\",\"owner\":\"me\",\"on_conflict\":\"takeover\"}",
         OUTCOME_CREATED},
        {&ci, "election.campaign", "{\"name\":\"a\",\"candidate\":\"me\"}", OUTCOME_CREATED},
        {&lost, "election.campaign", "{\"name\":\"a\",\"candidate\":\"me\",\"on_conflict\":\"takeover\"}",
         OUTCOME_ELECTION_HELD},
        {&ci, "election.campaign", "{\"name\":\"a\",\"candidate\":\"me\",\"on_conflict\":\"takeover\"}",
         OUTCOME_CREATED},
        {&ci, "group.join", "{\"group\":\"a\",\"id\":\"me\"}", OUTCOME_CREATED},
        {&lost, "group.join", "{\"group\":\"a\",\"id\":\"me\"}", OUTCOME_FORBIDDEN},
        {&ci, "group.join", "{\"group\":\"a\",\"id\":\"me\"}", OUTCOME_CREATED},
        {&lost, "group.drain", "{\"group\":\"a\",\"id\":\"me\"}", OUTCOME_FORBIDDEN},
    };
    begin_two(world, "{\"path\":\"/*\",\"may\":[\"read\",\"use\"]}");
    TRY_ALL(world, attempts, 0);
    as(world, &admin, "policy.put",
       "{\"name\":\"builds\",\"rules\":[{\"path\":\"/groups/a\",\"may\":[\"use\",\"manage\"]}]}");
    assert_int_equal(as(world, &lost, "group.drain", "{\"group\":\"a\",\"id\":\"me\"}"), OUTCOME_OK);
    assert_int_equal(as(world, &lost, "group.fail", "{\"group\":\"a\",\"id\":\"me\"}"), OUTCOME_NOTHING);
}

/* A node that is behind does not know yet that it must say who asks. */
static void nothing_goes_unchecked_while_it_begins(void **state)
{
    struct coord_world *world = *state;
    world->request = 1;
    assert_int_equal(as(world, NULL, "lock.acquire", "{\"name\":\"a\"}"), OUTCOME_CREATED);
    world->request = 0;
    begin(world);
    world->request = 2;
    assert_int_equal(as(world, NULL, "lock.break", "{\"name\":\"a\"}"), OUTCOME_ACCESS_BEGINS);
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "lock.break", "{\"name\":\"a\"}"),
                     OUTCOME_ACCESS_BEGINS);
    assert_int_equal(as(world, &admin, "lock.break", "{\"name\":\"a\"}"), OUTCOME_OK);
    world->request = COMMAND_OWN;
    assert_int_equal(as(world, NULL, "lock.acquire", "{\"name\":\"a\"}"), OUTCOME_CREATED);
}

/* Whoever closes a circle sees how long it is, and of locks that it may not read no names. */
static void a_deadlock_names_no_other_locks(void **state)
{
    struct coord_world *world = *state;
    unsigned long long leases[3];
    char json[200];
    begin_two(world, "{\"path\":\"/locks/ci-*\",\"may\":[\"read\",\"use\"]}");
    const struct caller *const holders[] = {&ci, &admin, &admin};
    static const char *const locks[] = {"ci-1", "ci-2", "secret"};
    for (int i = 0; i < 3; i++) {
        as(world, holders[i], "lease.create", "{\"owner\":\"somebody\"}");
        leases[i] = world->index;
        snprintf(json, sizeof json, "{\"name\":\"%s\",\"lease\":\"L%llx00000\"}", locks[i], leases[i]);
        assert_int_equal(as(world, holders[i], "lock.acquire", json), OUTCOME_CREATED);
    }
    for (int i = 1; i < 3; i++) {
        snprintf(json, sizeof json, "{\"name\":\"%s\",\"lease\":\"L%llx00000\",\"wait\":\"1m\"}",
                 locks[(i + 1) % 3], leases[i]);
        assert_int_equal(as(world, &admin, "lock.acquire", json), 0);
    }
    snprintf(json, sizeof json, "{\"name\":\"ci-2\",\"lease\":\"L%llx00000\",\"wait\":\"1m\"}", leases[0]);
    assert_int_equal(as(world, &ci, "lock.acquire", json), OUTCOME_DEADLOCK);
    assert_true(coord_world_says(world, "\"waits_for\":\"ci-1\""));
    assert_true(coord_world_says(world, "\"waits_for\":\"\""));
    assert_false(coord_world_says(world, "secret"));
}

/* Another identity that sends the same key has its own request executed. */
static void a_key_for_retries_is_ones_own(void **state)
{
    struct coord_world *world = *state;
    begin_two(world, "{\"path\":\"/locks/*\",\"may\":[\"read\",\"use\"]}");
    world->caller = &ci;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "lock.acquire", "{\"name\":\"a\"}"),
                         OUTCOME_CREATED);
        assert_int_equal(world->replayed, i);
    }
    world->caller = &lost;
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "lock.acquire", "{\"name\":\"a\"}"),
                     OUTCOME_LOCK_HELD);
}

/* Who manages one thing writes into no other by it, and reads none. */
static void settings_and_needs_reach_no_further(void **state)
{
    struct coord_world *world = *state;
    static const struct attempt attempts[] = {
        {&admin, "queue.enqueue", "{\"queue\":\"secret\"}", OUTCOME_CREATED},
        {&ci, "schedule.put", "{\"schedule\":\"a\",\"queue\":\"secret\",\"every\":\"1h\"}",
         OUTCOME_FORBIDDEN},
        {&ci, "schedule.put", "{\"schedule\":\"a\",\"queue\":\"a\",\"every\":\"1h\"}", OUTCOME_CREATED},
        {&ci, "queue.put", "{\"queue\":\"a\",\"dead_letter\":\"secret\"}", OUTCOME_FORBIDDEN},
        {&ci, "txn", "{\"then\":[{\"op\":\"queue.put\",\"queue\":\"a\",\"dead_letter\":\"secret\"}]}",
         OUTCOME_TXN_REFUSED},
        {&admin, "queue.put", "{\"queue\":\"a\",\"dead_letter\":\"secret\"}", OUTCOME_CREATED},
        {&ci, "queue.put", "{\"queue\":\"a\",\"dead_letter\":\"secret\",\"max_len\":9}", OUTCOME_OK},
        {&ci, "queue.enqueue", "{\"queue\":\"a\",\"after\":[\"%llu\"]}", OUTCOME_TASK_NOT_FOUND},
        {&admin, "queue.enqueue", "{\"queue\":\"b\",\"after\":[\"%llu\"]}", OUTCOME_CREATED},
        {&ci, "wait", "{\"until\":[\"queue:a:empty\"]}", OUTCOME_FORBIDDEN},
    };
    begin_two(world, "{\"path\":\"/schedules/a\",\"may\":[\"manage\"]},{\"path\":\"/queues/"
                     "a\",\"may\":[\"use\",\"manage\"]},"
                     "{\"path\":\"/queues/ab\",\"may\":[\"read\"]}");
    TRY_ALL(world, attempts, 1);
}

static bool admits_ci(struct coord_world *world, const struct operation *operation)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, 1, 0, 1);
    apply.caller = &ci;
    return access_admits(&apply, operation, arena_alloc(&world->arena, operation->args->size));
}

static void a_backup_rule_allows_only_backups(void **state)
{
    begin_two(*state, "{\"path\":\"/cluster/backup\",\"may\":[\"operate\"]}");
    assert_true(admits_ci(*state, operation_backup));
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            if (operation->may == MAY_OPERATE)
                assert_int_equal(admits_ci(*state, operation), strstr(operation->name, "backup") != NULL);
        }
}

static void the_backup_rule_means_nothing_below_level_7(void **state)
{
    struct coord_world *world = *state;
    const char *rule =
        "{\"name\":\"builds\",\"rules\":[{\"path\":\"/cluster/backup\",\"may\":[\"operate\"]}]}";
    level_begin(world->rows, 6);
    begin_two(world,
              "{\"path\":\"/auth/*\",\"may\":[\"manage\"]},{\"path\":\"/cluster/*\",\"may\":[\"operate\"]}");
    assert_int_equal(as(world, &ci, "policy.put", rule), OUTCOME_OK);
    assert_false(admits_ci(world, operation_backup));
    level_begin(world->rows, 7);
    assert_true(admits_ci(world, operation_backup));
}

static void a_prefix_of_the_backup_rule_neither_allows_nor_delegates_backups(void **state)
{
    static const struct {
        const char *path;
        bool allowed;
    } cases[] = {
        {"*", true},           {"/cluster", true},   {"/cluster*", true},        {"/cluster/backup", true},
        {"/cluster/*", false}, {"/cluster/", false}, {"/cluster/backup*", false}};
    const char *delegated =
        "{\"name\":\"new\",\"rules\":[{\"path\":\"/cluster/backup\",\"may\":[\"operate\"]}]}";
    begin(*state);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char json[300];
        snprintf(json, sizeof json,
                 "{\"name\":\"builds\",\"rules\":[{\"path\":\"/auth/*\",\"may\":[\"manage\"]},"
                 "{\"path\":\"%s\",\"may\":[\"operate\"]}]}",
                 cases[i].path);
        assert_int_equal(as(*state, &admin, "policy.put", json), OUTCOME_OK);
        assert_int_equal(admits_ci(*state, operation_backup), cases[i].allowed);
        assert_int_equal(as(*state, &ci, "policy.put", delegated),
                         cases[i].allowed ? OUTCOME_OK : OUTCOME_FORBIDDEN);
    }
}

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        COORD_TEST(each_operation_says_what_it_needs),
        COORD_TEST(all_is_allowed_while_it_is_off),
        COORD_TEST(a_token_may_what_its_policies_say),
        COORD_TEST(nothing_hides_in_a_transaction),
        COORD_TEST(lists_show_what_may_be_read),
        COORD_TEST(what_is_revoked_or_expires_is_over),
        COORD_TEST(nobody_gives_more_than_it_has),
        COORD_TEST(rules_that_allow_nothing_are_refused),
        COORD_TEST(what_is_taken_is_ones_own),
        COORD_TEST(waits_remember_who_asked),
        COORD_TEST(others_do_not_end_ones_work),
        COORD_TEST(the_last_moment_of_a_wait_is_as_good),
        COORD_TEST(who_only_reads_ends_nothing),
        COORD_TEST(nobody_takes_over_from_another),
        COORD_TEST(nothing_goes_unchecked_while_it_begins),
        COORD_TEST(a_deadlock_names_no_other_locks),
        COORD_TEST(a_key_for_retries_is_ones_own),
        COORD_TEST(settings_and_needs_reach_no_further),
        COORD_TEST(a_barrier_does_not_wait_for_who_may_not_come),
        COORD_TEST(a_backup_rule_allows_only_backups),
        COORD_TEST(the_backup_rule_means_nothing_below_level_7),
        COORD_TEST(a_prefix_of_the_backup_rule_neither_allows_nor_delegates_backups),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
