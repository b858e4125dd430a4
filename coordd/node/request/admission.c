/* See admission.h. */
#include "coordd/node/request/admission.h"

#include "api/call/release.h"
#include "base/memory_share.h"
#include "base/min_max.h"
#include "coord/txn/txn.h"
#include "coordd/node/context.h"

enum {
    LANES = 2,
    SLOW_MS = 200,   /* A heavy command that is in flight for longer can make its lane rest. */
    REST_FACTOR = 8, /* The longest rest, as a multiple of the time that applying the command took. */
    REST_MS_MAX = 1000
};

static struct admission_lane *lane_of(struct node *node, const struct ticket *ticket)
{
    return &node->request.admission.lanes[ticket->class.heavy];
}

static struct ticket *ticket_of(struct fair_item *item)
{
    return item ? CONTAINER_OF(item, struct ticket, item) : NULL;
}

static bool is_open(const struct node *node, const struct admission_lane *lane)
{
    return lane->in_flight_us < ADMISSION_WINDOW_US && node->now_ms >= lane->rests_until_ms;
}

/* The estimate is computed again, because the commands before this one may have been measured meanwhile. */
static void admit(struct node *node, struct ticket *ticket)
{
    ticket->admitted_ms = node->now_ms;
    ticket->charged_us = costs_estimate_us(node, &ticket->class);
    lane_of(node, ticket)->in_flight_us += ticket->charged_us;
}

/* Adding a release to an expensive transaction must not exempt that transaction. */
static bool is_vital(const struct call *call, const struct cost_class *class)
{
    return !(class->heavy && call->work.operation == operation_txn) &&
           command_releases(call->work.operation, call->work.args);
}

bool admission_request(struct node *node, struct ticket *ticket, const struct call *call)
{
    struct admission *admission = &node->request.admission;
    *ticket = (struct ticket){
        .class = costs_of_command(node, call->work.operation, call->work.args, call->request.size),
        .requested_ms = node->now_ms};
    struct admission_lane *lane = lane_of(node, ticket);
    ticket->item.cost_us = costs_estimate_us(node, &ticket->class);
    if (!lane->waiting.count && is_open(node, lane)) {
        admit(node, ticket);
        return true;
    }
    ticket->item.vital = is_vital(call, &ticket->class);
    fair_add(&lane->waiting, ticket->item.vital ? ~call->request.client : call->request.client,
             &ticket->item);
    if (ticket->item.vital) return false;
    ticket->bytes =
        call->request.large ? 0 : call->request.size; /* The API threads limit the bytes of large requests. */
    lane->bytes += ticket->bytes;
    CHAIN_APPEND(&admission->rejectable, ticket, by_age);
    return false;
}

/* Completes the removal of a command from its lane's queue. */
static struct ticket *stop_waiting(struct node *node, struct ticket *ticket)
{
    if (!ticket->item.vital) CHAIN_REMOVE(&node->request.admission.rejectable, ticket, by_age);
    lane_of(node, ticket)->bytes -= ticket->bytes;
    return ticket;
}

bool admission_has_next(const struct node *node)
{
    const struct admission_lane *lanes = node->request.admission.lanes;
    for (size_t i = 0; i < LANES; i++)
        if (lanes[i].waiting.count && is_open(node, &lanes[i])) return true;
    return false;
}

struct ticket *admission_next(struct node *node)
{
    for (size_t i = 0; i < LANES; i++) {
        struct admission_lane *lane = &node->request.admission.lanes[i];
        if (!lane->waiting.count || !is_open(node, lane)) continue;
        struct ticket *ticket = stop_waiting(node, ticket_of(fair_take(&lane->waiting)));
        admit(node, ticket);
        return ticket;
    }
    return NULL;
}

static uint64_t overdue_ms(const struct admission *admission)
{
    const struct ticket *oldest = admission->rejectable.first;
    return oldest ? oldest->requested_ms + ADMISSION_WAIT_MS : UINT64_MAX;
}

struct ticket *admission_excess(const struct node *node)
{
    if (node->now_ms >= overdue_ms(&node->request.admission)) return node->request.admission.rejectable.first;
    for (size_t i = 0; i < LANES; i++) {
        const struct admission_lane *lane = &node->request.admission.lanes[i];
        struct fair_item *victim = fair_victim(&lane->waiting);
        if (victim &&
            (fair_has_excess(&lane->waiting) || lane->bytes > memory_share(MEMORY_RAFT_ENTRIES) / 2))
            return ticket_of(victim);
    }
    return NULL;
}

struct ticket *admission_take_any(struct node *node)
{
    for (size_t i = 0; i < LANES; i++) {
        struct fair_item *item = fair_take(&node->request.admission.lanes[i].waiting);
        if (item) return stop_waiting(node, ticket_of(item));
    }
    return NULL;
}

/* A lane always admits one command, however slow the machine is. If the next one always followed at once,
 * every turn would be long, and a renewal needs several turns. REST_FACTOR keeps the rest short if the
 * command has only waited for a slow disk or network. */
static void rest_if_slow(struct node *node, const struct ticket *ticket, uint64_t took_ms)
{
    struct admission_lane *lane = lane_of(node, ticket);
    uint64_t ended_ms = node->now_ms + took_ms, flight_ms = ended_ms - ticket->admitted_ms;
    if (!ticket->class.heavy || !lane->waiting.count || flight_ms <= SLOW_MS) return;
    uint64_t rest_ms = lesser(flight_ms - SLOW_MS, lesser(REST_FACTOR * took_ms, REST_MS_MAX));
    lane->rests_until_ms = larger(lane->rests_until_ms, ended_ms + rest_ms);
}

void admission_measured(struct node *node, const struct ticket *ticket, uint64_t took_us)
{
    costs_measured(node, &ticket->class, took_us);
    fair_measured(&lane_of(node, ticket)->waiting, &ticket->item, took_us);
    rest_if_slow(node, ticket, took_us / 1000);
}

void admission_end(struct node *node, struct ticket *ticket)
{
    struct admission_lane *lane = lane_of(node, ticket);
    lane->in_flight_us -= ticket->charged_us;
    ticket->charged_us = 0;
    if (!ticket->item.flow) return;
    fair_remove(&lane->waiting, &ticket->item);
    stop_waiting(node, ticket);
}

uint64_t admission_next_ms(const struct node *node)
{
    const struct admission *admission = &node->request.admission;
    uint64_t rests_until_ms = admission->lanes[true].rests_until_ms;
    return lesser(overdue_ms(admission), rests_until_ms > node->now_ms ? rests_until_ms : UINT64_MAX);
}

void admission_free(struct node *node)
{
    for (size_t i = 0; i < LANES; i++) fair_free(&node->request.admission.lanes[i].waiting);
}
