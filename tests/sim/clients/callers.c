/* In one run of four, an operator creates, rotates and revokes tokens and changes a policy, while clients use
 * the tokens. Access control is turned on by the first node that starts once the policy "anonymous" allows
 * everything to all other clients.
 *
 * This file checks what clients see: no node accepts a token that was known to be revoked before the request
 * was sent, and none rejects a token that was known to be valid. judge_access.c checks the log. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "coord/access/access.h"

#include <stdio.h>

enum { TOKENS = 3 };

struct holder {
    struct connection uses;
    uint8_t digest[ACCESS_DIGEST_SIZE], old_digest[ACCESS_DIGEST_SIZE];
    unsigned rotations; /* They were requested, and the operator does not know whether they happened. */
    char name[24];      /* of its own for each: a request to end the last one may come late */
    /* When the operator knew that it was there, asked for its end, and knew of that; 0: not yet. */
    uint64_t made_ms, ending_ms, ended_ms;
    uint64_t next_ms;
    bool checks; /* the node that was asked knew that access control is on */
};

static struct {
    bool lives;      /* in this life */
    size_t policies; /* How many of the initial policies exist. */
    struct connection asks;
    size_t turn;            /* whose token comes next */
    uint64_t next_ms, made; /* tokens so far */
    struct holder holders[TOKENS];
} callers;

static const char *const initial_policies[][2] = {{ACCESS_ANONYMOUS, "*"},
                                                  {"holders", CALLERS_KEY},
                                                  {CALLERS_LOCK_POLICY, CALLERS_LOCK},
                                                  {"delegates", "/auth/policies/delegated"}};
enum { INITIAL_POLICIES = sizeof initial_policies / sizeof *initial_policies };

static const struct caller admin = {.kind = CALLER_ADMIN};

bool callers_live(void)
{
    return callers.lives;
}

bool callers_admin(void)
{
    return callers.policies > 0;
}

void callers_name(struct call *call)
{
    static const struct caller anonymous = {.request = {(const uint8_t *)"1", 1}}; /* for the journal */
    if (!call->request.caller && callers.lives) call->request.caller = &anonymous;
}

/* --- the operator --- */

static struct call *put_policy(const char *name, const char *path)
{
    static struct slice all[] = {{(const uint8_t *)"read", 4},
                                 {(const uint8_t *)"use", 3},
                                 {(const uint8_t *)"manage", 6},
                                 {(const uint8_t *)"operate", 7}};
    char line[40];
    snprintf(line, sizeof line, "name=%s", name);
    struct call *call = make_call("policy.put", line);
    struct access_rule *rule = arena_alloc(&call->arena, sizeof *rule);
    *rule = (struct access_rule){slice_text(path), {all, 4}};
    struct list rules = {rule, 1};
    memcpy((char *)call->request.args + record_field(call->request.operation->args, SLICE("rules"))->offset,
           &rules, sizeof rules);
    return call;
}

void *callers_secret_place(const struct operation *operation, void *args)
{
    const struct field *last = &operation->args->fields[operation->args->field_count - 1];
    CHECK(last->flags & FIELD_SECRET);
    return (char *)args + last->offset;
}

static struct call *with_new_secret(struct holder *holder, struct call *call)
{
    uint64_t number = ++callers.made;
    memcpy(holder->old_digest, holder->digest, sizeof holder->digest);
    memset(holder->digest, 0, sizeof holder->digest);
    memcpy(holder->digest, &number, sizeof number);
    struct slice digest = arena_copy(&call->arena, slice_of(holder->digest, sizeof holder->digest));
    memcpy(callers_secret_place(call->request.operation, call->request.args), &digest, sizeof digest);
    return call;
}

static struct call *make_token(struct holder *holder)
{
    char line[100];
    holder->made_ms = holder->ending_ms = holder->ended_ms = 0;
    holder->rotations = 0;
    snprintf(holder->name, sizeof holder->name, "t%llu", (unsigned long long)callers.made);
    snprintf(line, sizeof line, "name=%s policies=holders,delegates," CALLERS_LOCK_POLICY, holder->name);
    return with_new_secret(holder, make_call("token.create", line));
}

static struct call *rotate_token(struct holder *holder)
{
    char line[60];
    holder->rotations++;
    snprintf(line, sizeof line, "name=%s grace=%us", holder->name, (unsigned)draw(3));
    return with_new_secret(holder, make_call("token.rotate", line));
}

static struct call *end_token(struct holder *holder)
{
    char line[40];
    if (!holder->ending_ms) holder->ending_ms = world.now_ms;
    snprintf(line, sizeof line, "name=%s", holder->name);
    return make_call("token.delete", line);
}

static struct call *next_call(void)
{
    struct holder *holder = &callers.holders[callers.turn];
    if (callers.policies < INITIAL_POLICIES)
        return put_policy(initial_policies[callers.policies][0], initial_policies[callers.policies][1]);
    if (holder->ended_ms) return make_token(holder);
    if (holder->ending_ms || draw(4) == 0) return end_token(holder);
    if (draw(2)) return rotate_token(holder);
    return put_policy(CALLERS_LOCK_POLICY, draw(2) ? CALLERS_LOCK : "/locks/unused");
}

/* One that was asked for may come yet, even after its name was found free: nobody uses it. */
static void forget(struct holder *holder, const struct call *call)
{
    if (strcmp(call->request.operation->name, "token.create") == 0)
        memset(holder->digest, 0xff, sizeof holder->digest);
}

static void told(struct connection *connection, const struct call *call)
{
    struct holder *holder = &callers.holders[callers.turn];
    const char *name = call->request.operation->name;
    (void)connection;
    callers.next_ms = world.now_ms + draw(callers.policies < INITIAL_POLICIES ? 300 : 1000);
    if (strcmp(name, "token.delete") == 0) {
        if (!outcome_is_good(call->response.outcome) && call->response.outcome != OUTCOME_TOKEN_NOT_FOUND)
            return;
        holder->ended_ms = world.now_ms;
        return;
    }
    if (!outcome_is_good(call->response.outcome)) {
        forget(holder, call);
        return;
    }
    if (strcmp(name, "token.rotate") == 0) holder->rotations--;
    if (strcmp(name, "policy.put") != 0)
        holder->made_ms = world.now_ms;
    else if (callers.policies < INITIAL_POLICIES)
        callers.policies++;
    callers.turn = draw(TOKENS);
}

static void lost(struct connection *connection)
{
    callers.next_ms = world.now_ms + draw(500);
    forget(&callers.holders[callers.turn], connection->call);
}

/* --- those who use them --- */

/* All tokens send the same idempotency keys, each with a request of its own. */
static struct call *draw_request(const struct holder *holder)
{
    char line[60];
    if (draw(2)) return make_call("lock.acquire", "name=held ttl=2s wait=4s");
    if (draw(4) == 0) return put_policy("delegated", draw(2) ? CALLERS_KEY : "/kv/*");
    snprintf(line, sizeof line, "key=held value=%u", (unsigned)(holder - callers.holders));
    struct call *call = make_call("kv.put", line);
    snprintf(line, sizeof line, "held-%llu", (unsigned long long)(world.now_ms / 2000));
    if (draw(2)) call_guard(call, slice_text(line), (struct slice){0}, 0);
    return call;
}

static void use(struct holder *holder)
{
    struct call *call = draw_request(holder);
    const uint8_t *digest = draw(4) ? holder->digest : holder->old_digest;
    struct caller *caller = arena_alloc(&call->arena, sizeof *caller);
    *caller = (struct caller){.kind = CALLER_TOKEN,
                              .key = arena_copy(&call->arena, slice_of(digest, ACCESS_DIGEST_SIZE))};
    call->request.caller = caller;
    call->request.wait_ms = operation_wait_ms(call->request.operation, call->request.args);
    holder->next_ms = world.now_ms + 100;
    if (!connection_ask(&holder->uses, call)) return;
    const struct node *node = holder->uses.at->node;
    holder->checks = node && node->request.authorization.on;
}

static void used(struct connection *connection, const struct call *call)
{
    struct holder *holder = connection->owner;
    bool same = call->request.caller &&
                memcmp(call->request.caller->key.data, holder->digest, sizeof holder->digest) == 0;
    bool over = holder->ended_ms && holder->ended_ms <= connection->sent_ms;
    bool there =
        holder->made_ms && holder->made_ms <= connection->sent_ms && !holder->ending_ms && !holder->rotations;
    bool always_allowed = strcmp(call->request.operation->name, "kv.put") == 0;
    holder->next_ms = world.now_ms + draw(400);
    if (!same || !holder->checks) return;
    if (over && outcome_is_good(call->response.outcome)) sim_fail("a token that was revoked was used");
    if (there && (call->response.outcome == OUTCOME_UNAUTHENTICATED ||
                  (always_allowed && call->response.outcome == OUTCOME_FORBIDDEN)))
        sim_fail("a good token was refused");
    if (over && call->response.outcome == OUTCOME_UNAUTHENTICATED) mark(MARK_TOKEN_REFUSED);
    if (there && outcome_is_good(call->response.outcome)) mark(MARK_TOKEN_USED);
}

static void use_lost(struct connection *connection)
{
    ((struct holder *)connection->owner)->next_ms = world.now_ms + draw(500);
}

/* --- time --- */

void callers_open(void)
{
    callers.lives = draw(4) == 0;
    callers.next_ms = 1000;
    callers.asks = (struct connection){.who = new_name(), .told = told, .lost = lost};
    connection_open(&callers.asks);
    for (size_t i = 0; i < TOKENS; i++) {
        struct holder *holder = &callers.holders[i];
        *holder = (struct holder){.ended_ms = 1, .next_ms = 2000};
        holder->uses =
            (struct connection){.who = new_name(), .told = used, .lost = use_lost, .owner = holder};
        connection_open(&holder->uses);
    }
}

static bool rest(void)
{
    return !callers.lives || world.sweeping || clients_stopped();
}

uint64_t callers_next_ms(void)
{
    uint64_t next_ms = callers.asks.call ? UINT64_MAX : callers.next_ms;
    if (rest()) return UINT64_MAX;
    for (size_t i = 0; i < TOKENS; i++) {
        const struct holder *holder = &callers.holders[i];
        if (!holder->uses.call && holder->next_ms < next_ms) next_ms = holder->next_ms;
    }
    return next_ms;
}

void callers_step(void)
{
    if (rest()) return;
    for (size_t i = 0; i < TOKENS; i++)
        if (!callers.holders[i].uses.call && world.now_ms >= callers.holders[i].next_ms)
            use(&callers.holders[i]);
    if (callers.asks.call || world.now_ms < callers.next_ms) return;
    callers.next_ms = world.now_ms + 100;
    struct call *call = next_call();
    call->request.caller = &admin;
    connection_ask(&callers.asks, call);
}
