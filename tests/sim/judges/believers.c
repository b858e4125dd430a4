/* What living clients believe that they hold.
 *
 * A grant is believed in until its end was told; one attached to a lease at most as long as somebody was
 * promised that the lease lives, renewals included: counted from when the request was sent, or after a wait
 * from the answer. The ledger sees to it that nothing is given to two at once. So two believe that they hold
 * one thing only when it was taken from one who was not asked and does not know: that is judged here. */
#include "tests/sim/judges/believers.h"

#include "base/memory.h"
#include "coord/level.h"
#include "tests/sim/judges/judge_max_hold.h"
#include "tests/sim/judges/kept.h"

#include <stdio.h>
#include <stdlib.h>

enum { TELL_MS = 20 /* for a stream's end to be told */ };

typedef unsigned long long number;

struct belief {
    struct belief *next;
    unsigned who;
    struct grant *grant;
    uint64_t times;     /* it was told so of that grant, and has not given it back since */
    uint64_t stream;    /* number of the call whose stream holds it; 0: it is attached to a lease */
    uint64_t unsaid_ms; /* a stream's: for so long it could have been told that it was taken */
    bool has_deadline;  /* a stream's: the client relies on a keepalive */
};

static struct belief *beliefs;
static struct map promises; /* lease -> true time until which it must not expire */

bool judge_mended(void)
{
    return level_of(judge_rows()) > 1;
}

/* --- leases --- */

void believers_promise(uint64_t lease, uint64_t until_ms)
{
    if (lease && until_ms > ledger_time(&promises, lease)) ledger_set_time(&promises, lease, until_ms);
}

uint64_t believers_promised_ms(uint64_t lease)
{
    return ledger_time(&promises, lease);
}

/* --- beliefs --- */

const char *believers_root(const struct operation *operation)
{
    return strncmp(operation->name, "election.", 9) == 0 ? "/elections/" : "/locks/";
}

static struct grant *grant_of(const struct operation *operation, struct slice name, uint64_t token)
{
    char path[LEDGER_NAME];
    int size = snprintf(path, sizeof path, "%s%.*s", believers_root(operation), SLICE_ARGS(name));
    return ledger_grant(ledger_thing(slice_of(path, (size_t)size)), token);
}

static bool lives_on(const struct belief *belief)
{
    return belief->stream || world.now_ms < ledger_time(&promises, belief->grant->lease);
}

static void judge_taken(const struct belief *belief)
{
    const struct grant *grant = belief->grant, *next = grant->thing->newest;
    if (world.faults.wild_clocks || !lives_on(belief)) return;
    if (belief->stream && !judge_mended())
        return; /* a late question for a session: proposals.c, is_answered */
    sim_fail("%s was taken from c%u (token %llu, entry %llu), who %s believes that it holds it%s",
             grant->thing->path, belief->who, (number)grant->token, (number)grant->over_index,
             belief->stream ? "has a stream and" : "was promised a lease and",
             next != grant && !next->over ? "; another has it by now" : "");
}

void believers_taken(struct grant *grant)
{
    for (const struct belief *belief = beliefs; belief; belief = belief->next)
        if (belief->grant == grant && !belief->stream) judge_taken(belief);
}

struct believing {
    unsigned who;
    uint64_t stream;
};

static void believe(struct grant *grant, void *context)
{
    const struct believing *believing = context;
    grant->told |= !believing->stream;
    if (grant->over && grant->ordered) return;
    for (struct belief *belief = beliefs; belief; belief = belief->next)
        if (belief->grant == grant && belief->who == believing->who) {
            belief->times++;
            return;
        }
    struct belief *belief = memory_new(sizeof *belief);
    *belief = (struct belief){beliefs, believing->who, grant, 1, believing->stream, 0, false};
    beliefs = belief;
    if (grant->over && !belief->stream) judge_taken(belief);
}

static void forget(bool (*over)(const struct belief *belief, uint64_t what), uint64_t what)
{
    for (struct belief **place = &beliefs; *place;) {
        struct belief *belief = *place;
        if (over(belief, what)) {
            *place = belief->next;
            free(belief);
        } else {
            place = &belief->next;
        }
    }
}

static bool is_over(const struct belief *belief, uint64_t what)
{
    (void)what;
    return (belief->grant->over && belief->grant->ordered) || !lives_on(belief);
}

static bool is_of(const struct belief *belief, uint64_t who)
{
    return belief->who == who;
}

static bool is_of_stream(const struct belief *belief, uint64_t stream)
{
    return belief->stream == stream;
}

static bool is_given_back(const struct belief *belief, uint64_t who)
{
    return belief->who == who && !belief->times;
}

/* --- what clients are told --- */

/* Who was told twice of a lock works on under it when he gives it back once. What he was never told of may
 * have been counted, too: that is not his. */
static void give_back(unsigned who, const struct call *call)
{
    const struct record *shape = call->request.operation->args;
    if (strcmp(call->request.operation->name, "lock.release") != 0) return;
    struct grant *given = grant_of(call->request.operation, view_text(shape, call->request.args, "name"),
                                   view_number(shape, call->request.args, "token"));
    for (struct belief *belief = beliefs; belief; belief = belief->next)
        if (belief->grant == given && belief->who == who && belief->times) belief->times--;
    forget(is_given_back, who);
}

void believers_ask(unsigned who, const struct call *call)
{
    give_back(who, call);
    ledger_ask(who, call);
    kept_renewal(call);
}

void believers_told(unsigned who, const struct call *call, uint64_t sent_ms)
{
    struct asked *asked = ledger_asked(call->number);
    struct believing believing = {who, 0};
    if (call->response.shape && outcome_facts(call->response.outcome)->status < 300)
        judge_max_hold_response(call, sent_ms);
    if (asked) asked->told = true;
    kept_renewal(call);
    if (call->request.operation->kind == OPERATION_COMMAND && call->response.shape &&
        outcome_facts(call->response.outcome)->status < 300)
        ledger_taken(call->request.operation, call->response.shape, call->response.result, believe,
                     &believing);
}

void believers_heard(unsigned who, const struct call *call, const char *type, uint64_t token)
{
    struct believing believing = {who, call->number};
    struct asked *asked = ledger_asked(call->number);
    if (strcmp(type, "yield") == 0 || strcmp(type, "bookmark") == 0 || strcmp(type, "keepalive") == 0) return;
    if (strcmp(type, "held") != 0) {
        forget(is_of_stream, call->number);
        return;
    }
    struct slice name = view_text(call->request.operation->args, call->request.args, "name");
    struct grant *grant = grant_of(call->request.operation, name, token);
    if (!grant)
        sim_fail("c%u is told that it holds %s%.*s by token %llu, which was never given", who,
                 believers_root(call->request.operation), SLICE_ARGS(name), (number)token);
    if (asked) asked->told = true;
    believe(grant, &believing);
}

void believers_set_deadline(const struct call *call, bool pending)
{
    for (struct belief *belief = beliefs; belief; belief = belief->next)
        if (belief->stream == call->number) belief->has_deadline = pending;
}

bool believers_has_deadline(const struct call *call)
{
    for (const struct belief *belief = beliefs; belief; belief = belief->next)
        if (belief->stream == call->number && belief->has_deadline) return true;
    return false;
}

void believers_left(unsigned who, const struct call *call)
{
    struct asked *asked = ledger_asked(call->number);
    (void)who;
    if (asked) {
        asked->gone_ms = world.now_ms;
        asked->heard_ms = kept_heard_ms();
        asked->keeps_place = !judge_mended();
    }
    kept_renewal(call);
    forget(is_of_stream, call->number);
}

void believers_vanished(unsigned who, const struct call *call)
{
    struct asked *asked = ledger_asked(call->number);
    believers_left(who, call);
    if (asked) asked->unseen = true;
}

void believers_died(unsigned who)
{
    forget(is_of, who);
}

/* All of its threads stand still. While only its disk hangs the api still ends streams. */
static bool is_frozen(const struct sim_node *sim)
{
    return !sim || !sim->node || world.now_ms < sim->paused_until_ms;
}

/* A stream that goes on although what it held was taken. A frozen or dead node excuses that only if the
 * client does not rely on a keepalive: its deadline has passed, or the cluster's level has no keepalives. */
static void judge_streams(void)
{
    static uint64_t last_ms;
    uint64_t passed_ms = world.now_ms - last_ms;
    last_ms = world.now_ms;
    for (struct belief *belief = beliefs; belief; belief = belief->next) {
        const struct grant *grant = belief->grant;
        if (!belief->stream || !grant->over || grant->ordered) continue;
        if (!belief->has_deadline && is_frozen(ledger_node(grant->lease))) continue;
        belief->unsaid_ms += passed_ms;
        if (belief->unsaid_ms > TELL_MS) judge_taken(belief);
    }
}

void believers_step(void)
{
    judge_streams();
    static uint64_t again_ms;
    kept_look();
    if (world.now_ms < again_ms) return;
    again_ms = world.now_ms + 1000;
    forget(is_over, 0);
}
