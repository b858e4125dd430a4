/* Clients that hand on what they hold: locks, permits and terms of office, to one who waits, by name or by
 * lease, or to the lease of one who does not. They take it by a lease that they renew, perhaps that of
 * another grant, or by one of its own, short or long. What they do under it has it as its fence; all else
 * mostly goes under a key, and is sent again until there is an answer. Of permits each names another limit.
 */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "coord/txn/txn.h"
#include "tests/sim/judges/believers.h"

#include <stdio.h>

enum { RELAYS = 4, RENEW_MS = 1000, LINE = 200, KEY = 40 };

/* What is called own- nobody else takes, breaks or gives on (memory.c). */
static const struct baton {
    const char *name;
    bool election, permits;
} batons[] = {{"own-r", false, false}, {"own-p", false, true}, {"own-e", true, false}, {"a", false, false}};

struct relay {
    struct connection asks, renews;
    const struct baton *baton;
    struct call *again; /* under a key, and not answered; NULL: nothing */
    uint64_t lease, token, next_ms, renew_ms;
    unsigned number, keys;
};
static struct relay relays[RELAYS];
static size_t relay_count;

/* --- what they ask for --- */

static void add(char *line, const char *what)
{
    size_t size = strlen(line), room = LINE - size;
    CHECK((size_t)snprintf(line + size, room, " %s", what) < room);
}

/* An own lease above 30 s is offered, and taken back from who is gone. */
static struct call *take(const struct relay *relay)
{
    const struct baton *baton = relay->baton;
    char line[LINE], more[LINE];
    snprintf(line, sizeof line, "name=%s %s=r%u", baton->name, baton->election ? "candidate" : "owner",
             relay->number);
    if (relay->lease && draw(3))
        snprintf(more, sizeof more, "lease=L%llx", (unsigned long long)relay->lease);
    else
        snprintf(more, sizeof more, "ttl=%ds", draw(2) ? 31 : 3);
    add(line, more);
    if (baton->permits) {
        snprintf(more, sizeof more, "mode=semaphore limit=%d permits=%d", 2 + (int)draw(3), 1 + (int)draw(2));
        add(line, more);
    } else if (!baton->election && draw(3) == 0) {
        add(line, "mode=shared");
    }
    if (draw(8) == 0) add(line, "on_conflict=takeover");
    if (draw(8) == 0) add(line, baton->election ? "priority=2 preempt=true" : "priority=2");
    if (!baton->election && draw(16) == 0) add(line, "delay=1s");
    if (draw(5)) add(line, "wait=5s");
    struct call *call = make_call(baton->election ? "election.campaign" : "lock.acquire", line);
    call->request.wait_ms = operation_wait_ms(call->request.operation, call->request.args);
    return call;
}

static struct call *hand_on(const struct relay *relay)
{
    const struct relay *other = &relays[draw(relay_count)];
    char line[LINE];
    int size = snprintf(line, sizeof line, "name=%s token=%llu to=", relay->baton->name,
                        (unsigned long long)relay->token);
    if (other->lease && draw(2))
        snprintf(line + size, sizeof line - (size_t)size, "L%llx", (unsigned long long)other->lease);
    else
        snprintf(line + size, sizeof line - (size_t)size, "r%u", other->number);
    return make_call(relay->baton->election ? "election.transfer" : "lock.transfer", line);
}

static struct call *give_back(const struct relay *relay)
{
    char line[LINE];
    snprintf(line, sizeof line, "name=%s token=%llu", relay->baton->name, (unsigned long long)relay->token);
    return make_call(relay->baton->election ? "election.resign" : "lock.release", line);
}

/* What it does while it holds that, and only then: it may come to wait for it. */
static struct call *work(const struct relay *relay)
{
    static const struct {
        const char *name, *line;
    } some[] = {{"lock.acquire", "name=own-f ttl=2s wait=3s"},
                {"limit.take", "name=own-l rate=1 per=3s wait=7s"},
                {"counter.add", "name=own-c"}};
    size_t which = draw(sizeof some / sizeof *some);
    char fence[LINE];
    snprintf(fence, sizeof fence, "%s%s", relay->baton->election ? "election/" : "", relay->baton->name);
    struct call *call = make_call(some[which].name, some[which].line);
    call->request.wait_ms = operation_wait_ms(call->request.operation, call->request.args);
    call_guard(call, (struct slice){0}, slice_text(fence), relay->token);
    return call;
}

static void put_under_key(struct relay *relay, struct call *call)
{
    char key[KEY];
    snprintf(key, sizeof key, "r-%u-%u", relay->asks.who, relay->keys++);
    if (!call->request.guard && draw(4)) call_guard(call, slice_text(key), (struct slice){0}, 0);
}

static struct call *next_call(struct relay *relay)
{
    struct call *call = relay->again;
    relay->again = NULL;
    if (call) return call;
    uint64_t dice = draw(10);
    if (!relay->lease && dice < 5) return make_call("lease.create", "ttl=20s");
    if (!relay->token) relay->baton = &batons[draw(sizeof batons / sizeof *batons)];
    if (!relay->token || dice == 0)
        call = take(relay);
    else if (dice < 6)
        call = hand_on(relay);
    else if (dice < 8)
        return work(relay);
    else
        call = give_back(relay);
    put_under_key(relay, call);
    return call;
}

static void renew(struct relay *relay)
{
    char line[LINE];
    snprintf(line, sizeof line, "ids=L%llx", (unsigned long long)relay->lease);
    relay->renew_ms = world.now_ms + RENEW_MS;
    connection_ask(&relay->renews, make_call("lease.renew_many", line));
}

/* --- answers --- */

/* The lease of a grant may carry others. */
static void take_granted(struct relay *relay, const struct call *call)
{
    relay->token = record_number(call->response.shape, call->response.result, "token");
    if (relay->lease || draw(2)) return;
    relay->lease = record_number(call->response.shape, call->response.result, "lease");
    relay->renew_ms = world.now_ms;
}

static void told(struct connection *connection, const struct call *call)
{
    struct relay *relay = connection->owner;
    const struct guarded_args *guard = call->request.guard;
    const char *name = call->request.operation->name;
    bool good = outcome_is_good(call->response.outcome), over = call->response.outcome == OUTCOME_LEASE_OVER;
    if (connection == &relay->renews)
        over = good && view_list(call->response.shape, call->response.result, "gone").count;
    if (over) relay->lease = relay->token = 0;
    if (connection == &relay->renews) return;
    relay->next_ms = world.now_ms + draw(300);
    if (guard && guard->fence_lock.size) {
        if (call->response.outcome == OUTCOME_FENCED) relay->token = 0;
    } else if (guard && outcome_facts(call->response.outcome)->retryable && draw(8)) {
        relay->again = call_again(call);
    } else if (strcmp(name, "lease.create") == 0) {
        relay->lease = good ? view_number(call->response.shape, call->response.result, "lease") : 0;
    } else if (strcmp(name, "lock.acquire") == 0 || strcmp(name, "election.campaign") == 0) {
        if (good) take_granted(relay, call);
    } else if (good || draw(2)) {
        relay->token = 0;
        if (good && strstr(name, "transfer")) mark(MARK_HANDED_ON);
    }
}

static void lost(struct connection *connection)
{
    struct relay *relay = connection->owner;
    if (connection == &relay->renews) return;
    relay->next_ms = world.now_ms + draw(500);
    if (connection->call->request.guard && draw(8))
        relay->again = call_again(connection->call);
    else
        relay->token = 0;
}

/* --- time --- */

static bool rest(void)
{
    return world.sweeping || clients_stopped();
}

void relays_open(void)
{
    relay_count = world.seed % 12 == 10 ? RELAYS : 0;
    for (unsigned i = 0; i < relay_count; i++) {
        struct connection connection = {.who = new_name(), .told = told, .lost = lost, .owner = &relays[i]};
        relays[i] = (struct relay){connection, connection, batons, .next_ms = 1000, .number = i};
        connection_open(&relays[i].asks);
        connection_open(&relays[i].renews);
    }
}

uint64_t relays_next_ms(void)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; !rest() && i < relay_count; i++) {
        const struct relay *relay = &relays[i];
        if (!relay->asks.call && relay->next_ms < next_ms) next_ms = relay->next_ms;
        if (relay->lease && !relay->renews.call && relay->renew_ms < next_ms) next_ms = relay->renew_ms;
    }
    return next_ms;
}

void relays_step(void)
{
    for (size_t i = 0; !rest() && i < relay_count; i++) {
        struct relay *relay = &relays[i];
        if (relay->lease && !relay->renews.call && world.now_ms >= relay->renew_ms) renew(relay);
        if (relay->asks.call || world.now_ms < relay->next_ms) continue;
        relay->next_ms = world.now_ms + 100;
        struct call *call = next_call(relay);
        if (connection_ask(&relay->asks, call) && draw(20) == 0)
            relay->asks.give_up_ms = world.now_ms + draw(call->request.wait_ms + 100);
    }
}
