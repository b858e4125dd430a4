/* See admission.h. */
#include "coordd/node/request/writes/admission.h"

#include "api/call/release.h"
#include "base/check.h"
#include "base/min_max.h"
#include "base/resource.h"
#include "coord/txn/txn.h"
#include "coordd/node/context.h"

enum {
    BULKY_BYTES = 8 * 1024,
    SLOW_MS = 200,   /* A heavy command that is in flight for longer can make its lane rest. */
    REST_FACTOR = 8, /* The longest rest, as a multiple of the time that applying the command took. */
    REST_MS_MAX = 1000
};

static struct admission_lane *lane_of(struct node *node, const struct ticket *ticket)
{
    return &node->request.admission.lanes[ticket->lane];
}

static struct ticket *ticket_of(struct fair_item *item)
{
    return item ? CONTAINER_OF(item, struct ticket, item) : NULL;
}

void admission_set_link(struct node *node, size_t window_bytes)
{
    node->request.admission.link_window_bytes = window_bytes;
}

static bool is_open(const struct node *node, const struct admission_lane *lane)
{
    size_t window_bytes = node->request.admission.link_window_bytes;
    return lane->in_flight_us < ADMISSION_WINDOW_US && node->now_ms >= lane->rests_until_ms &&
           (!window_bytes || lane->in_flight_bytes < window_bytes);
}

static void set_rejectable(struct node *node, struct ticket *ticket, bool rejectable)
{
    struct admission *admission = &node->request.admission;
    if (ticket->rejectable == rejectable) return;
    const struct call_request *request = &ticket->call->request;
    size_t *bytes = &lane_of(node, ticket)->waiting_bytes, size = request->large ? 0 : request->size;
    ticket->rejectable = rejectable;
    if (rejectable) {
        *bytes += size;
        struct ticket *older = admission->rejectable.last;
        while (older && older->requested_ms > ticket->requested_ms) older = older->by_age.previous;
        CHAIN_INSERT(&admission->rejectable, older, ticket, by_age);
    } else {
        CHECK(*bytes >= size);
        *bytes -= size;
        CHAIN_REMOVE(&admission->rejectable, ticket, by_age);
    }
}

static void classify(struct node *node, struct ticket *ticket)
{
    const struct call *call = ticket->call;
    ticket->class = costs_of_command(node, call->work.operation, call->work.args, call->request.size);
}

static void join_lane(struct node *node, struct ticket *ticket)
{
    uint64_t client = ticket->call->request.client;
    fair_add(&lane_of(node, ticket)->waiting, ticket->item.vital ? ~client : client, &ticket->item);
}

/* A response needs memory for the result and for its encoding. */
static size_t bytes_to_reserve(const struct ticket *ticket)
{
    uint64_t bytes = ticket->class.returned_bytes;
    size_t covered = ticket->call->request.covered_bytes;
    if (!ticket->call->pool || bytes <= (covered ? covered : POOL_SMALL_BYTES)) return 0;
    return 2 * larger(bytes, POOL_SMALL_BYTES);
}

/* The command waits outside its lane, so that it delays no other. Even a release is rejected if that takes too
 * long, because its client would otherwise get an unknown outcome. */
static bool waits_for_memory(struct node *node, struct ticket *ticket)
{
    size_t bytes = bytes_to_reserve(ticket);
    if (!bytes || pool_may_reserve(ticket->call->pool, ticket->call->share, bytes)) return false;
    if (pool_share_is_spent(ticket->call->share)) { /* Waiting cannot help, so the command is overdue. */
        set_rejectable(node, ticket, false);
        ticket->requested_ms = 0;
    }
    pool_wait(ticket->call->pool, &node->request.admission.starved, &ticket->waiter, bytes);
    set_rejectable(node, ticket, true);
    return true;
}

static void retry_starved(struct pool_waiter *waiter)
{
    struct ticket *ticket = CONTAINER_OF(waiter, struct ticket, waiter);
    if (!waits_for_memory(ticket->node, ticket)) join_lane(ticket->node, ticket);
}

/* Returns false if the command waits for memory instead. */
static bool admit(struct node *node, struct ticket *ticket)
{
    CHECK(!ticket->charged_us && !ticket->item.flow && !ticket->waiter.waits);
    if (waits_for_memory(node, ticket)) return false;
    call_set_reserved(ticket->call, bytes_to_reserve(ticket));
    set_rejectable(node, ticket, false);
    ticket->admitted_ms = node->now_ms;
    ticket->charged_us = costs_estimate_us(node, &ticket->class);
    lane_of(node, ticket)->in_flight_us += ticket->charged_us;
    lane_of(node, ticket)->in_flight_bytes += ticket->call->request.size;
    ticket->flight_bytes = lane_of(node, ticket)->in_flight_bytes;
    return true;
}

/* Adding a release to an expensive transaction must not exempt that transaction. */
static bool is_vital(const struct call *call, const struct cost_class *class)
{
    return !(class->heavy && call->work.operation == operation_txn) &&
           command_releases(call->work.operation, call->work.args);
}

bool admission_request(struct node *node, struct ticket *ticket, struct call *call)
{
    *ticket = (struct ticket){
        .call = call, .node = node, .waiter.retry = retry_starved, .requested_ms = node->now_ms};
    classify(node, ticket);
    if (call->request.size >= BULKY_BYTES) ticket->lane = LANE_BULKY;
    if (ticket->class.heavy) ticket->lane = LANE_HEAVY;
    struct admission_lane *lane = lane_of(node, ticket);
    ticket->item.cost_us = costs_estimate_us(node, &ticket->class);
    if (!lane->waiting.count && is_open(node, lane)) return admit(node, ticket);
    ticket->item.vital = is_vital(call, &ticket->class);
    join_lane(node, ticket);
    set_rejectable(node, ticket, !ticket->item.vital);
    return false;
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
    pool_retry(&node->request.admission.starved, node->now_ms);
    for (size_t i = 0; i < LANES; i++) {
        struct admission_lane *lane = &node->request.admission.lanes[i];
        while (lane->waiting.count && is_open(node, lane)) {
            struct ticket *ticket = ticket_of(fair_take(&lane->waiting));
            classify(node, ticket); /* The commands before it may have changed the data. */
            if (admit(node, ticket)) return ticket;
        }
    }
    return NULL;
}

static uint64_t overdue_ms(const struct admission *admission)
{
    const struct ticket *oldest = admission->rejectable.first;
    return oldest ? oldest->requested_ms + ADMISSION_WAIT_MS : UINT64_MAX;
}

/* The API threads limit the memory of large requests. */
static bool has_excess(const struct admission_lane *lane)
{
    return fair_has_excess(&lane->waiting) ||
           lane->waiting_bytes > resource_maximum(RESOURCE_RAFT_ENTRIES) / 2;
}

struct ticket *admission_excess(const struct node *node)
{
    if (node->now_ms >= overdue_ms(&node->request.admission)) return node->request.admission.rejectable.first;
    for (size_t i = 0; i < LANES; i++) {
        const struct admission_lane *lane = &node->request.admission.lanes[i];
        struct fair_item *victim = fair_victim(&lane->waiting);
        if (victim && has_excess(lane)) return ticket_of(victim);
    }
    return NULL;
}

struct ticket *admission_take_any(struct node *node)
{
    struct ticket *ticket = node->request.admission.rejectable.first;
    for (size_t i = 0; !ticket && i < LANES; i++)
        ticket = ticket_of(fair_take(&node->request.admission.lanes[i].waiting));
    if (ticket) admission_end(node, ticket);
    return ticket;
}

/* A lane always admits one command, however slow the machine is. If the next one always followed at once,
 * every turn would be long, and a renewal needs several turns. REST_FACTOR keeps the rest short if the
 * command has only waited for a slow disk or network. */
static void rest_if_slow(struct node *node, const struct ticket *ticket, uint64_t took_ms)
{
    struct admission_lane *lane = lane_of(node, ticket);
    uint64_t ended_ms = node->now_ms + took_ms, flight_ms = ended_ms - ticket->admitted_ms;
    if (ticket->lane != LANE_HEAVY || !lane->waiting.count || flight_ms <= SLOW_MS) return;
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
    CHECK(lane->in_flight_us >= ticket->charged_us);
    if (ticket->charged_us) lane->in_flight_bytes -= ticket->call->request.size;
    lane->in_flight_us -= ticket->charged_us;
    ticket->charged_us = 0;
    pool_cancel(&node->request.admission.starved, &ticket->waiter);
    if (ticket->item.flow) fair_remove(&lane->waiting, &ticket->item);
    set_rejectable(node, ticket, false);
}

uint64_t admission_next_ms(const struct node *node)
{
    const struct admission *admission = &node->request.admission;
    uint64_t rests_until_ms = admission->lanes[LANE_HEAVY].rests_until_ms;
    return lesser(lesser(overdue_ms(admission), pool_retry_ms(&admission->starved)),
                  rests_until_ms > node->now_ms ? rests_until_ms : UINT64_MAX);
}

void admission_free(struct node *node)
{
    for (size_t i = 0; i < LANES; i++) fair_free(&node->request.admission.lanes[i].waiting);
}
