/* Clients that take a lock again by the same lease, as nested functions do: often under another mode, and
 * once more just when a wait is over, before anybody was told. Some claim tasks by that lease, too. When no
 * answer comes they go on with something else, and keep their lease. */
#include "tests/sim/clients/clients.h"

#include "coord/store/key.h"
#include "tests/sim/judges/believers.h"
#include "tests/sim/judges/ledger.h"
#include "tests/sim/world/schemes.h"

#include <stdio.h>

enum { NESTERS = 4, RENEW_MS = 4000, LINE = 120 };

struct nester {
    struct connection asks, again, renews;
    uint64_t lease, token, next_ms, renew_ms;
    const char *lock;
};

/* What is called own- nobody else takes, breaks or gives on (memory.c). */
static const char *const locks[] = {"a", "b", "c", "own-a", "own-a", "own-a"};
static struct nester nesters[NESTERS];
static size_t nester_count;

/* --- what they ask for --- */

static struct call *wait_for_lock(void)
{
    struct call *call =
        make_call("lock.acquire", draw(2) ? "name=h ttl=4s wait=5s" : "name=i ttl=4s wait=5s");
    call->request.wait_ms = operation_wait_ms(call->request.operation, call->request.args);
    return call;
}

static struct call *take(const struct nester *nester)
{
    char line[LINE];
    uint64_t wait_ms = draw(4) ? 1000 + draw(4000) : 0;
    snprintf(line, sizeof line, "name=%s lease=L%llx mode=%s%s", nester->lock,
             (unsigned long long)nester->lease, draw(2) ? "shared" : "exclusive",
             draw(4) ? " reentrant=true" : "");
    size_t size = strlen(line);
    if (wait_ms) snprintf(line + size, sizeof line - size, " wait=%llums", (unsigned long long)wait_ms);
    struct call *call = make_call("lock.acquire", line);
    call->request.wait_ms = wait_ms;
    return call;
}

static struct call *claim(const struct nester *nester)
{
    char line[LINE];
    uint64_t wait_ms = 1000 + draw(4000);
    char queue = draw(2) ? 'p' : 'o';
    snprintf(line, sizeof line, "queue=%c lease=L%llx wait=%llums", queue, (unsigned long long)nester->lease,
             (unsigned long long)wait_ms);
    struct call *call = make_call("queue.claim", line);
    call->request.wait_ms = wait_ms;
    return call;
}

static struct call *next_call(struct nester *nester)
{
    char line[LINE];
    uint64_t dice = draw(10);
    if (schemes_wait()) return wait_for_lock();
    if (!nester->lease) return make_call("lease.create", "ttl=20s");
    if (nester->token && dice < 4) {
        snprintf(line, sizeof line, "name=%s token=%llu", nester->lock, (unsigned long long)nester->token);
        return make_call("lock.release", line);
    }
    if (dice == 9) return claim(nester);
    if (!nester->token) nester->lock = locks[draw(sizeof locks / sizeof *locks)];
    return take(nester);
}

static void renew(struct nester *nester)
{
    char line[LINE];
    snprintf(line, sizeof line, "ids=L%llx", (unsigned long long)nester->lease);
    nester->renew_ms = world.now_ms + RENEW_MS;
    connection_ask(&nester->renews, make_call("lease.renew_many", line));
}

/* --- answers --- */

static void lose_lease(struct nester *nester)
{
    nester->lease = nester->token = 0;
    nester->next_ms = world.now_ms + draw(500);
}

/* Its tasks come to an end with its lease. */
static void take_answer(struct nester *nester, const struct call *call)
{
    const char *name = call->request.operation->name;
    if (strcmp(name, "lease.create") == 0)
        nester->lease = view_number(call->response.shape, call->response.result, "lease");
    else if (strcmp(name, "lock.acquire") == 0)
        nester->token = view_number(call->response.shape, call->response.result, "token");
    else if (strcmp(name, "lock.release") == 0)
        nester->token = draw(2) ? nester->token : 0;
    else if (strcmp(name, "lease.renew_many") == 0 &&
             view_list(call->response.shape, call->response.result, "gone").count)
        lose_lease(nester);
}

static void told(struct connection *connection, const struct call *call)
{
    struct nester *nester = connection->owner;
    if (connection != &nester->renews) nester->next_ms = world.now_ms + draw(300);
    if (outcome_is_good(call->response.outcome) && call->response.shape)
        take_answer(nester, call);
    else if (strncmp(call->request.operation->name, "lock.", 5) == 0)
        nester->token = 0;
}

static void lost(struct connection *connection)
{
    struct nester *nester = connection->owner;
    if (connection == &nester->renews) return;
    nester->token = 0;
    nester->next_ms = world.now_ms + draw(500);
}

/* --- time --- */

static bool rest(void)
{
    return world.sweeping || clients_stopped();
}

void nesters_open(void)
{
    nester_count = schemes_nest() ? NESTERS : 0;
    for (size_t i = 0; i < nester_count; i++) {
        struct connection connection = {.who = new_name(), .told = told, .lost = lost, .owner = &nesters[i]};
        nesters[i] = (struct nester){connection, connection, connection, .next_ms = 1000, .lock = "a"};
        connection_open(&nesters[i].asks);
        connection_open(&nesters[i].again);
        connection_open(&nesters[i].renews);
    }
}

/* What it waits for is granted, and its node is still to hear of it. */
static bool is_offered(const struct connection *connection)
{
    const struct asked *asked = connection->call ? ledger_asked(connection->call->number) : NULL;
    struct key key = key_of(KEY_OFFER);
    struct slice value;
    if (!asked || !asked->index) return false;
    key_number(&key, asked->index);
    return rows_get(judge_rows(), key_slice(&key), &value);
}

/* Nothing but its lease is left of it, which it renews. */
static void leave_when_taken(struct nester *nester)
{
    const struct connection *asks = &nester->asks;
    const struct asked *asked = asks->call ? ledger_asked(asks->call->number) : NULL;
    if (!asked || !asked->taken || !asked->lease || !schemes_leave(asks->at)) return;
    connection_part(&nester->asks, PARTING_CLOSED);
    nester->next_ms = UINT64_MAX;
}

uint64_t nesters_next_ms(void)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; !rest() && i < nester_count; i++) {
        const struct nester *nester = &nesters[i];
        if (!nester->asks.call && nester->next_ms < next_ms) next_ms = nester->next_ms;
        if (nester->lease && !nester->renews.call && nester->renew_ms < next_ms) next_ms = nester->renew_ms;
    }
    return next_ms;
}

void nesters_step(void)
{
    for (size_t i = 0; !rest() && i < nester_count; i++) {
        struct nester *nester = &nesters[i];
        if (nester->lease && !nester->renews.call && world.now_ms >= nester->renew_ms) renew(nester);
        leave_when_taken(nester);
        if (!nester->again.call && is_offered(&nester->asks) && !schemes_leave(nester->asks.at) && draw(2))
            connection_ask(&nester->again, call_again(nester->asks.call));
        if (!nester->asks.call && world.now_ms >= nester->next_ms) {
            nester->next_ms = world.now_ms + 100;
            connection_ask(&nester->asks, next_call(nester));
        }
    }
}
