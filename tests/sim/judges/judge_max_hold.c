/* Every grant, renewal and keepalive tells the holder until when it may continue. The latest such time is
 * kept for each grant, and max_hold must not end the grant before it. A response can arrive after the end, so
 * the comparison is made in both orders.
 *
 * The upper bound is that of every timer lease, which hasty.c checks. */
#include "tests/sim/judges/judge_max_hold.h"

#include "tests/sim/judges/believers.h"

#include <stdio.h>

enum { LEAST_MS = 2 /* Shorter promises are within the rounding of the clocks. */ };

static void check(const struct grant *grant)
{
    if (world.faults.wild_clocks || !grant->max_hold_ended_ms ||
        grant->max_hold_ended_ms >= grant->promised_ms)
        return;
    sim_fail("max_hold ended %s (token %llu) %llu ms before the time that its holder was promised",
             grant->thing->path, (unsigned long long)grant->token,
             (unsigned long long)(grant->promised_ms - grant->max_hold_ended_ms));
}

static void promise(struct grant *grant, void *until_ms)
{
    for (; grant; grant = grant->now) {
        if (*(uint64_t *)until_ms > grant->promised_ms) grant->promised_ms = *(uint64_t *)until_ms;
        check(grant);
    }
}

static struct grant *grant_of(const struct call *call, uint64_t token)
{
    char path[LEDGER_NAME];
    int size = snprintf(path, sizeof path, "%s%.*s", believers_root(call->request.operation),
                        SLICE_ARGS(view_text(call->request.operation->args, call->request.args, "name")));
    return ledger_grant(ledger_thing(slice_of(path, (size_t)size)), token);
}

void judge_max_hold_response(const struct call *call, uint64_t sent_ms)
{
    const char *name = call->request.operation->name;
    if (call->request.operation->kind == OPERATION_QUERY ||
        !record_field(call->response.shape, SLICE("max_hold_left_ms")))
        return;
    uint64_t expires_in_ms = record_number(call->response.shape, call->response.result, "expires_in_ms");
    uint64_t left_ms = record_number(call->response.shape, call->response.result, "max_hold_left_ms");
    if (left_ms && expires_in_ms > left_ms) sim_fail("the expires_in_ms of %s reaches past max_hold", name);
    if (left_ms < expires_in_ms) left_ms = expires_in_ms;
    if (left_ms <= LEAST_MS) return;
    uint64_t until_ms = sent_ms + left_ms - left_ms / 100 - LEAST_MS;
    if (record_field(call->response.shape, SLICE("locks")))
        ledger_taken(call->request.operation, call->response.shape, call->response.result, promise,
                     &until_ms);
    else if (record_field(call->response.shape, SLICE("token")))
        promise(grant_of(call, record_number(call->response.shape, call->response.result, "token")),
                &until_ms);
}

void judge_max_hold_keepalive(const struct call *call, uint64_t token, uint64_t until_ms)
{
    promise(grant_of(call, token), &until_ms);
}

void judge_max_hold_ended(struct grant *grant)
{
    mark(MARK_MAX_HOLD_REACHED);
    grant->max_hold_ended_ms = world.now_ms;
    check(grant);
}
