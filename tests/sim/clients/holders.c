/* Clients that hold locks and terms of office by their connection (lock.hold, election.hold), let go, are cut
 * off, or die. They follow the rule in the description of lock.hold and know nothing else: they stop at an event that
 * ends the grant, at the end of the stream, or at the deadline that the last keepalive sets. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "coordd/watch/watch.h"
#include "tests/sim/judges/believers.h"
#include "tests/sim/judges/judge_max_hold.h"
#include "tests/sim/judges/ledger.h"
#include "tests/sim/world/old_release.h"
#include "tests/sim/world/schemes.h"

#include <stdio.h>
#include <stdlib.h>

enum { HOLDERS = 4, HOLD_MS = 9000 };

struct holder {
    struct listener listener;
    uint64_t next_ms;                /* asks then, or lets go */
    uint64_t written_ms, elapsed_ms; /* of the last keepalive; before the first one, of the request */
    uint64_t deadline_ms;            /* UINT64_MAX: there was no keepalive yet */
    uint64_t token;                  /* of its grant */
    uint64_t session;                /* the lease to which its grant is attached */
    struct grant *grant;             /* NULL until it is held */
    bool expects_keepalive, held;
    bool stopped; /* its deadline has passed, but it has not closed the connection yet */
};

static struct holder holders[HOLDERS];
static size_t holder_count;

static void ended(struct listener *listener)
{
    struct holder *holder = (struct holder *)(void *)listener;
    holder->deadline_ms = UINT64_MAX;
    holder->held = holder->stopped = false;
    holder->grant = NULL;
    holder->next_ms = world.now_ms + draw(schemes_hold() ? 150 : 1500);
}

static uint64_t number_after(struct slice line, const char *key)
{
    const uint8_t *at = memmem(line.data, line.size, key, strlen(key));
    return at ? strtoull((const char *)at + strlen(key), NULL, 10) : 0;
}

static uint64_t token_in(struct slice line)
{
    return number_after(line, "\"token\":");
}

static const char *path_of(const struct listener *listener, char path[LEDGER_NAME])
{
    const struct call *asked = listener->asked;
    snprintf(path, LEDGER_NAME, "%s%.*s", believers_root(asked->request.operation),
             SLICE_ARGS(view_text(asked->request.operation->args, asked->request.args, "name")));
    return path;
}

static struct grant *grant_in(const struct listener *listener, struct slice line)
{
    char path[LEDGER_NAME];
    return ledger_grant(ledger_thing(slice_text(path_of(listener, path))), token_in(line));
}

static void take_keepalive(struct holder *holder, struct slice line)
{
    if (holder->stopped || world.now_ms >= holder->deadline_ms) return;
    believers_set_deadline(holder->listener.asked, true);
    uint64_t elapsed_ms = number_after(line, "\"elapsed_ms\":"), step_ms = elapsed_ms - holder->elapsed_ms;
    if (elapsed_ms < holder->elapsed_ms) sim_fail("the elapsed_ms of a keepalive has decreased");
    holder->written_ms += step_ms + step_ms / 1000;
    if (holder->written_ms > world.now_ms) holder->written_ms = world.now_ms;
    holder->elapsed_ms = elapsed_ms;
    holder->deadline_ms = holder->written_ms + number_after(line, "\"expires_in_ms\":");
    judge_promise(holder->session, holder->deadline_ms);
    holder->grant->streamed_until_ms = holder->deadline_ms;
    if (holder->deadline_ms > holder->written_ms)
        judge_max_hold_keepalive(holder->listener.asked, holder->token, holder->deadline_ms);
}

/* There for long, elsewhere for a short time. */
static uint64_t hold_ms(const struct listener *listener)
{
    if (!schemes_hold()) return HOLD_MS;
    return listener_node(listener) == schemes_place() ? 3 * HOLD_MS : HOLD_MS / 3;
}

static void take_line(struct listener *listener, struct slice line)
{
    struct holder *holder = (struct holder *)(void *)listener;
    char type[24] = "", text[160];
    snprintf(text, sizeof text, "%.*s", SLICE_ARGS(line));
    const char *at = strstr(text, "\"type\":\"");
    CHECK(at && sscanf(at + 8, "%23[a-z_]", type) == 1);
    sim_trace("c%u is told: %s", listener->who, text);
    believers_heard(listener->who, listener->asked, type, token_in(line));
    if (strcmp(type, "keepalive") == 0 && holder->expects_keepalive) take_keepalive(holder, line);
    if (strcmp(type, "lost") == 0) mark(MARK_HOLD_LOST);
    if (strcmp(type, "held") != 0) return;
    mark(MARK_HOLD_GRANTED);
    holder->held = true;
    holder->token = token_in(line);
    holder->grant = grant_in(listener, line);
    holder->session = ledger_asked(listener->asked->number)->session;
    holder->next_ms = world.now_ms + draw(hold_ms(listener));
}

/* Nobody is told that he holds what is over because the session of his node is: another may have it. The node
 * knows by its clock that it may be, if not by the log. */
void holders_judge(const struct listener *listener, struct slice line)
{
    char path[LEDGER_NAME];
    if (!memmem(line.data, line.size, "\"held\"", 6)) return;
    const struct grant *grant = grant_in(listener, line);
    bool known = grant && (grant->over_index <= sim_current->node->apply.index || !world.faults.wild_clocks);
    if (known && grant->over && !grant->ordered && ledger_lease_over(grant->lease))
        sim_fail("c%u is told that it holds %s, by a session of %s that is over", listener->who,
                 path_of(listener, path), sim_current->name);
}

/* Nobody else takes these: who waits does so for another of them. */
static struct call *wait_long(void)
{
    char line[] = "name=h wait=15s";
    line[5] = (char)('h' + draw(schemes_hold()));
    struct call *call = make_call("lock.hold", line);
    call->request.wait_ms = operation_wait_ms(call->request.operation, call->request.args);
    return call;
}

static void question(struct holder *holder)
{
    static const struct memory nothing;
    const struct operation *hold = operation_by_name(draw(3) ? SLICE("lock.hold") : SLICE("election.hold"));
    struct call *call = schemes_hold() ? wait_long() : generator_call_to(&nothing, hold);
    uint64_t wait_ms = call ? call->request.wait_ms : 0;
    holder->next_ms = world.now_ms + 100;
    if (!call || !listener_open(&holder->listener, call)) return;
    holder->written_ms = world.now_ms;
    holder->elapsed_ms = 0;
    /* Such a release sent no keepalives, so the client ignores those of the node that stands in for it. */
    holder->expects_keepalive = !old_release_lacks(RULE_HOLDS_EXPIRE);
    holder->next_ms = world.now_ms + (draw(5) ? wait_ms + PATIENCE_MS : draw(wait_ms + 100));
}

static void let_go(struct holder *holder)
{
    bool dies = draw(4) == 0;
    listener_close(&holder->listener);
    if (!dies) return;
    believers_died(holder->listener.who);
    holder->listener.who = new_name();
}

/* Most clients close the connection later, so that the node's own `lost` event is checked too. */
static void stop(struct holder *holder)
{
    sim_trace("c%u stops: its deadline has passed", holder->listener.who);
    mark(MARK_HOLD_DEADLINE_PASSED);
    believers_set_deadline(holder->listener.asked, false);
    holder->stopped = true;
    holder->held = false;
    holder->deadline_ms = UINT64_MAX;
    if (draw(4) == 0) listener_close(&holder->listener);
}

void holders_open(void)
{
    holder_count = draw(2) ? draw(HOLDERS + 1) : 0;
    if (schemes_hold()) holder_count = HOLDERS;
    for (size_t i = 0; i < holder_count; i++) {
        holders[i] = (struct holder){.listener = {.who = new_name(), .line = take_line, .ended = ended},
                                     .next_ms = 1000 + draw(3000),
                                     .deadline_ms = UINT64_MAX};
        listener_add(&holders[i].listener);
    }
}

uint64_t holders_next_ms(void)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; i < holder_count; i++) {
        if ((holders[i].listener.reading || !clients_stopped()) && holders[i].next_ms < next_ms)
            next_ms = holders[i].next_ms;
        if (holders[i].deadline_ms < next_ms) next_ms = holders[i].deadline_ms;
    }
    return next_ms;
}

void holders_step(void)
{
    for (size_t i = 0; i < holder_count; i++) {
        struct holder *holder = &holders[i];
        if (holder->held && holder->expects_keepalive && holder->deadline_ms == UINT64_MAX)
            sim_fail("c%u received a grant without a keepalive", holder->listener.who);
        if (world.now_ms >= holder->deadline_ms) stop(holder);
        if (world.now_ms < holder->next_ms) continue;
        if (holder->listener.reading)
            let_go(holder);
        else if (!clients_stopped())
            question(holder);
    }
}
