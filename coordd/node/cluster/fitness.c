/* See fitness.h. */
#include "coordd/node/cluster/fitness.h"

#include "base/min_max.h"
#include "coordd/node/context.h"

enum {
    CHECK_MS = 100,
    DOUBT_MS = 3000,
    /* The leader sends everything several times. If its links share one interface, each gets only a part of the rate. */
    BETTER_FACTOR = 4,
    STALLED_BYTES_PER_S = 8192, /* No lower rate can be measured. */
    ECHO_BYTES_MIN = 32 * 1024,
    ECHO_BYTES_MAX = 1024 * 1024,
    ECHO_MS = 1000,       /* The echoes stop growing when one takes this long. */
    ECHO_VALID_MS = 30000 /* The test then begins again, also if an echo was lost. */
};

/* Converts a rate into the nanoseconds for a kilobyte, and back. LINK_RATE_PENDING gives 0. */
static uint64_t inverse(uint64_t value)
{
    return value ? UINT64_C(1000000000000) / value : 0;
}

/* What a member has observed under another leader does not count. */
static struct wire_report report_of(const struct node *node, uint64_t id)
{
    struct wire_report report = id == node->identity.node ? fitness_report(node) : peer_info_report(node, id);
    return report.term == node->status.term ? report : (struct wire_report){0};
}

/* --- the leader --- */

static uint64_t served_cost(const struct node *node, uint64_t leader, uint64_t voter, uint64_t bytes)
{
    (void)bytes;
    uint64_t cost =
        larger(inverse(link_rates_of(node, leader, voter)), inverse(link_rates_of(node, voter, leader)));
    return cost || !report_of(node, voter).stalled ? cost : inverse(STALLED_BYTES_PER_S);
}

static bool any_writes_suffer(const struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    for (size_t i = 0; i < config->member_count; i++) {
        struct wire_report report = report_of(node, config->members[i].node);
        if (report.hindered || report.stalled) return true;
    }
    return false;
}

enum fitness_state fitness_decide(bool writes_suffer, uint64_t since_fit_ms)
{
    if (!writes_suffer) return FITNESS_FIT;
    return since_fit_ms < DOUBT_MS ? FITNESS_SUFFERING : FITNESS_IN_DOUBT;
}

/* Returns 0 unless this leader is in doubt and its links are known to limit every quorum. */
static uint64_t doubted_bytes_per_s(const struct node *node)
{
    if (node->cluster.fitness.state != FITNESS_IN_DOUBT) return 0;
    return inverse(distance_to_quorum(node, node->identity.node, served_cost, 0));
}

static void update_state(struct node *node)
{
    struct fitness *fitness = &node->cluster.fitness;
    if (fitness->state == FITNESS_FIT) fitness->fit_ms = node->now_ms;
    fitness->state =
        fitness_decide(node->leader.term && any_writes_suffer(node), node->now_ms - fitness->fit_ms);
    uint64_t served = doubted_bytes_per_s(node);
    if (served && served <= STALLED_BYTES_PER_S) fitness->stalled_ms = node->now_ms;
}

bool fitness_exceeds(const struct node *node, uint64_t voter, uint64_t bytes_per_s)
{
    return report_of(node, voter).quorum_bytes_per_s > BETTER_FACTOR * bytes_per_s;
}

bool fitness_prefers(const struct node *node, uint64_t voter)
{
    uint64_t own = doubted_bytes_per_s(node);
    return own && fitness_exceeds(node, voter, own);
}

bool fitness_links_have_stalled(const struct node *node)
{
    uint64_t stalled_ms = node->cluster.fitness.stalled_ms;
    return stalled_ms && node->now_ms < stalled_ms + CALL_TIMEOUT_MS;
}

/* One flapping link does not show which of its ends is at fault. */
bool fitness_is_unstable(const struct node *node, uint64_t voter)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    const struct incidents *incidents = &node->cluster.health.recent.incidents;
    if (peer_info_report(node, voter).was_unfit) return true;
    const struct raft_member *member = raft_config_member(config, voter);
    if (!member || !incidents->series[0].times_ms[0]) return false;
    const char *name = member->name;
    uint64_t now_ms = node_read_time_ms(node);
    size_t steady = 0;
    for (size_t i = 0; i < config->member_count; i++)
        steady += config->members[i].membership == RAFT_VOTER &&
                  !incidents_repeat(incidents, name, config->members[i].name, now_ms);
    return steady < raft_config_quorum(config) || incidents_repeat(incidents, name, "", now_ms);
}

/* --- the followers --- */

static void send_echo(struct node *node, struct echo *echo, uint64_t to, size_t bytes)
{
    struct wire_echo wire = {.sent_ms = node->now_ms,
                             .padding = slice_of(arena_alloc(&node->turn, bytes), bytes)};
    *echo = (struct echo){.to = to, .sent_ms = node->now_ms, .bytes = bytes};
    node_send(node, to, WIRE_ECHO, &wire);
}

static bool has_echoes(const struct node *node)
{
    const struct fitness *fitness = &node->cluster.fitness;
    return fitness->echo_term == node->status.term && node->now_ms < fitness->echo_until_ms;
}

static void begin_echoes(struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    const struct raft_member *self = node_member(node, node->identity.node);
    struct fitness *fitness = &node->cluster.fitness;
    if (!self || self->membership != RAFT_VOTER) return;
    *fitness =
        (struct fitness){.echo_term = node->status.term, .echo_until_ms = node->now_ms + ECHO_VALID_MS};
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        if (member->membership == RAFT_VOTER && member->node != self->node &&
            member->node != node->status.leader)
            send_echo(node, &fitness->echoes[i], member->node, ECHO_BYTES_MIN);
    }
}

static void continue_echoes(struct node *node, struct echo *echo)
{
    uint64_t took_ms = larger(node->now_ms - echo->sent_ms, 1);
    echo->bytes_per_s = 2 * echo->bytes * 1000 / took_ms;
    if (took_ms < ECHO_MS && echo->bytes < ECHO_BYTES_MAX)
        send_echo(node, echo, echo->to, 2 * echo->bytes);
    else
        echo->bytes = 0;
}

void fitness_receive_echo(struct node *node, uint64_t from, const struct wire_echo *wire)
{
    if (!wire->is_reply) {
        struct wire_echo reply = {wire->sent_ms, true, wire->padding};
        if (wire->padding.size <= ECHO_BYTES_MAX) node_send(node, from, WIRE_ECHO, &reply);
        return;
    }
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        struct echo *echo = &node->cluster.fitness.echoes[i];
        if (echo->to != from || echo->sent_ms != wire->sent_ms || echo->bytes != wire->padding.size) continue;
        continue_echoes(node, echo);
    }
}

static uint64_t echo_cost(const struct node *node, uint64_t from, uint64_t to, uint64_t bytes)
{
    (void)from, (void)bytes;
    const struct echo *echoes = node->cluster.fitness.echoes;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (echoes[i].to == to && !echoes[i].bytes) return inverse(echoes[i].bytes_per_s);
    return UINT64_MAX;
}

/* --- all members --- */

struct wire_report fitness_report(const struct node *node)
{
    uint64_t hindered_ms = node->request.link_window.hindered_ms, unfit_ms = node->leader.succession.unfit_ms;
    return (struct wire_report){
        .term = node->status.term,
        .hindered = hindered_ms && node->now_ms < hindered_ms + CALL_TIMEOUT_MS,
        .stalled = node->readiness.stalled,
        .wants_echoes =
            node->cluster.fitness.state == FITNESS_IN_DOUBT || node->leader.succession.wants_echoes,
        .quorum_bytes_per_s =
            has_echoes(node) ? inverse(distance_to_quorum(node, node->identity.node, echo_cost, 0)) : 0,
        .was_unfit = unfit_ms && node->now_ms < unfit_ms + INCIDENT_WINDOW_MS};
}

void fitness_tick(struct node *node)
{
    struct fitness *fitness = &node->cluster.fitness;
    if (node->now_ms < fitness->check_ms) return;
    fitness->check_ms = node->now_ms + CHECK_MS;
    update_state(node);
    if (!node->leader.term && report_of(node, node->status.leader).wants_echoes && !has_echoes(node))
        begin_echoes(node);
}
