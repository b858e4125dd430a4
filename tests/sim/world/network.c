/* peers.h over a simulated network: packets are lost, doubled, delayed and overtake each other; links are cut
 * in one direction or both. Two nodes are linked while one of them dials the other where it is. */
#include "tests/sim/digest.h"
#include "tests/sim/judges/judge_presence.h"
#include "tests/sim/world/bandwidth.h"
#include "tests/sim/world/schemes.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <stdio.h>

enum { GREET_MS = 500 };

/* A connection greets both ways. It ends with the process at its other end, or for a moment by itself;
 * whoever then dials is refused. */
enum greeting {
    NO_GREETING,
    GREETING,
    GREETING_BACK,
    GREETING_BACK_TO_ANY, /* The dial did not expect a particular node. */
    ENDED,
    FLAPPED,
    ARRIVING
};

struct packet {
    struct timer at;
    struct packet *next; /* The next packet in the same lane, if packets arrive in order. */
    uint64_t due_ms;
    uint64_t unthrottled_ms; /* When it would be due if its link had no limit. */
    uint64_t turn_ms;        /* When the sender's turn began. */
    unsigned from, to;
    enum peer_lane lane;
    enum greeting greeting;
    uint64_t cluster, id, process, to_id; /* to_id 0: whoever is there */
    unsigned to_identities;               /* The receiver's count when the packet was sent. */
    size_t size;
    uint8_t bytes[];
};

/* If packets arrive in order, only the first packet of each lane is in the heap. */
static struct heap packets;
static struct packet_lane {
    struct packet *last;
    size_t bytes; /* of the frames that have not arrived yet */
    uint64_t sent_bytes;
} lanes[NODES_MAX + 1][NODES_MAX + 1][PEER_LANES];

static struct sim_node *of_peers(const struct peers *peers)
{
    return (struct sim_node *)(uintptr_t)peers;
}

struct peers *peers_open(const struct peers_settings *settings, char *error, size_t error_size)
{
    static uint64_t processes;
    struct sim_node *sim = sim_current;
    (void)error, (void)error_size;
    sim->process = ++processes;
    snprintf(sim->advertise, sizeof sim->advertise, "%s",
             settings->advertise ? settings->advertise : sim->address);
    sim->identity = settings->identity;
    sim->target_count = 0;
    sim->greet_at_ms = 0;
    return (struct peers *)sim;
}

void network_forget(struct sim_node *sim)
{
    sim->frames = (struct peer_frame_chain){0};
    arena_free(&sim->inbox);
    arena_free(&sim->taken);
    sim->target_count = 0;
}

void peers_close(struct peers *peers)
{
    network_forget(of_peers(peers));
}

unsigned peers_port(const struct peers *peers)
{
    (void)peers;
    return 1;
}

const char *peers_address(const struct peers *peers)
{
    return of_peers(peers)->advertise;
}

void peers_know(struct peers *peers, const struct peers_member *members, size_t count)
{
    (void)peers, (void)members, (void)count;
}

uint64_t peers_certificate_ends_ms(const struct peers *peers)
{
    (void)peers;
    return 0;
}

void peers_identify(struct peers *peers, uint64_t cluster)
{
    of_peers(peers)->identity.cluster = cluster;
    of_peers(peers)->identities++;
    of_peers(peers)->greet_at_ms = 0;
}

void peers_follow(struct peers *peers, const struct peers_target *targets, size_t count)
{
    struct sim_node *sim = of_peers(peers);
    bool same = count == sim->target_count;
    CHECK(count <= PEERS_TARGETS_MAX);
    sim->target_count = count;
    for (size_t i = 0; i < count; i++) {
        same = same && sim->targets[i].node == targets[i].node &&
               strcmp(sim->targets[i].address, targets[i].address) == 0;
        sim->targets[i].node = targets[i].node;
        snprintf(sim->targets[i].address, ADDRESS_SIZE, "%s", targets[i].address);
    }
    if (!same) sim->greet_at_ms = 0;
}

static unsigned number_at(const char *address)
{
    for (unsigned n = 1; n <= world.node_count; n++)
        if (strcmp(nodes[n].address, address) == 0) return n;
    return 0;
}

static unsigned number_of(uint64_t id)
{
    for (unsigned n = 1; n <= world.node_count; n++)
        if (nodes[n].id == id) return n;
    return 0;
}

/* One of the two has no cluster yet: it is told, whoever was called. */
static bool one_is_new(uint64_t cluster, uint64_t other)
{
    return !cluster != !other;
}

/* As in peer_session.c: a cluster may dial an empty node only in the place of a member. */
static bool is_uninvited(uint64_t cluster, uint64_t wanted, const struct sim_node *to)
{
    return cluster && !to->identity.cluster && !wanted;
}

static bool dials(const struct sim_node *from, const struct sim_node *to)
{
    bool any = one_is_new(from->identity.cluster, to->identity.cluster);
    for (size_t i = 0; i < from->target_count; i++) {
        uint64_t wanted = from->targets[i].node;
        if (is_uninvited(from->identity.cluster, wanted, to)) continue;
        if ((any || !wanted || wanted == to->id) && strcmp(from->targets[i].address, to->address) == 0)
            return true;
    }
    return false;
}

static bool is_linked(const struct sim_node *one, const struct sim_node *other)
{
    return other->node && (dials(one, other) || dials(other, one));
}

static void enqueue(struct packet *packet, uint64_t at_ms)
{
    struct packet_lane *lane = &lanes[packet->from][packet->to][packet->lane];
    packet->due_ms = at_ms;
    lane->bytes += packet->size;
    lane->sent_bytes += packet->size;
    if (lane->last)
        lane->last->next = packet;
    else
        heap_set(&packets, &packet->at, at_ms);
    if (world.faults.in_order) lane->last = packet;
}

static void announce_long_frame(const struct packet *packet, struct transit transit)
{
    uint64_t step_ms = nodes[packet->from].node->settings.heartbeat_ms;
    for (uint64_t at_ms = transit.first_ms + step_ms; at_ms < transit.last_ms; at_ms += step_ms) {
        struct packet *notice = memory_new(sizeof *notice);
        *notice = *packet;
        notice->greeting = ARRIVING;
        notice->size = 0;
        enqueue(notice, at_ms);
    }
}

static void post_once(const struct sim_node *from, unsigned to, uint64_t to_id, enum peer_lane lane,
                      enum greeting greeting, struct slice body)
{
    struct packet *packet = memory_new(sizeof *packet + body.size);
    *packet = (struct packet){.turn_ms = world.now_ms,
                              .from = from->number,
                              .to = to,
                              .lane = lane,
                              .greeting = greeting,
                              .cluster = from->identity.cluster,
                              .id = from->identity.node,
                              .process = from->process,
                              .to_id = to_id,
                              .to_identities = nodes[to].identities,
                              .size = body.size};
    if (body.size) memcpy(packet->bytes, body.data, body.size);
    uint64_t delay_ms = draw(world.faults.latency_ms) + schemes_delay_ms(to, body.size ? body.data[0] : 0);
    if (chance(world.faults.delayed)) {
        world.counts[FAULT_DELAYED]++;
        delay_ms += draw(world.faults.delay_ms);
    }
    struct transit transit = bandwidth_send(from->number, to, lane, body.size);
    uint64_t at_ms = transit.last_ms + delay_ms;
    if (at_ms < from->clogged_until_ms[to]) {
        mark(MARK_LINK_CLOGGED);
        at_ms = from->clogged_until_ms[to];
    }
    packet->unthrottled_ms = larger(sim_local_ms(from) + delay_ms, from->clogged_until_ms[to]);
    announce_long_frame(packet, transit);
    enqueue(packet, at_ms);
}

static void post(const struct sim_node *from, unsigned to, uint64_t to_id, enum peer_lane lane,
                 enum greeting greeting, struct slice body)
{
    if (!to || to == from->number || from->cut[to] || bandwidth_drops(to, body.size)) return;
    if (chance(world.faults.lost) || schemes_lose(from->number, to, body)) {
        world.counts[FAULT_LOST]++;
        return;
    }
    post_once(from, to, to_id, lane, greeting, body);
    uint8_t kind = body.size ? body.data[0] : 0;
    if (kind == WIRE_EXPECT) mark(MARK_STREAM_GAP);
    if (kind == WIRE_RENEWED) mark(MARK_RENEWAL_DELEGATED);
    if (kind == WIRE_RECEIPT) mark(MARK_RECEIPT_SENT);
    if (kind == WIRE_TTLS) mark(MARK_TTLS_SENT_IN_ADVANCE);
    if (kind == WIRE_IDLE) mark(MARK_FOLLOWER_IDLE);
    if (!chance(world.faults.doubled)) return;
    world.counts[FAULT_DOUBLED]++;
    if (kind == WIRE_PROPOSE) mark(MARK_STREAM_DUPLICATE);
    post_once(from, to, to_id, lane, greeting, body);
}

/* Of a machine that is without power nobody hears anything. */
void network_died(const struct sim_node *sim)
{
    if (!sim->node || draw(4) == 0) return;
    for (unsigned n = 1; n <= world.node_count; n++)
        if (nodes[n].node && &nodes[n] != sim && !sim->cut[n])
            post_once(sim, n, nodes[n].id, PEER_URGENT, ENDED, slice_of(NULL, 0));
}

static void flap(const struct sim_node *sim, unsigned to)
{
    bool flaps = world.faults.flaps == sim->number || world.faults.flaps == to;
    if (!flaps || !nodes[to].node || !chance(2000)) return;
    world.counts[FAULT_FLAPPED]++;
    post_once(&nodes[to], sim->number, sim->id, PEER_URGENT, FLAPPED, slice_of(NULL, 0));
}

/* A real connection greets once. The repetitions replace lost greetings, but the reports that they trigger would take
 * a quarter of the narrowest link. The availability runs lose nothing on a limited link, so they omit them there. */
static void greet(struct sim_node *sim)
{
    if (world.now_ms < sim->greet_at_ms) return;
    bool repeats = sim->greet_at_ms;
    sim->greet_at_ms = world.now_ms + GREET_MS;
    for (size_t i = 0; i < sim->target_count; i++) {
        unsigned to = number_at(sim->targets[i].address);
        if (repeats && world.scenario && bandwidth_queued_bytes(sim->number, to) != UINT64_MAX) continue;
        post(sim, to, sim->targets[i].node, PEER_URGENT, GREETING, slice_of(NULL, 0));
        flap(sim, to);
    }
}

void peers_wait(struct peers *peers, uint64_t until_ms)
{
    struct sim_node *sim = of_peers(peers);
    greet(sim);
    sim->took_input = sim->frames.first || sim->calls.first || sim->notices.first;
    uint64_t local_ms = boottime_ms();
    uint64_t wait_ms = until_ms > local_ms ? until_ms - local_ms : 0;
    if (sim->took_input) wait_ms = 0;
    if (wait_ms > 1000) wait_ms = 1000;
    sim->run_at_ms = sim_local_ms(sim) + wait_ms + (wait_ms > 0);
    if (sim->flush.until_ms && sim->run_at_ms > sim->flush.until_ms) sim->run_at_ms = sim->flush.until_ms;
    store_wake(sim);
}

const struct peer_frame *peers_take(struct peers *peers)
{
    struct sim_node *sim = of_peers(peers);
    arena_free(&sim->taken);
    sim->taken = sim->inbox;
    sim->inbox = (struct arena){0};
    const struct peer_frame *first = sim->frames.first;
    sim->frames = (struct peer_frame_chain){0};
    return first;
}

bool peers_is_busy(const struct peers *peers, uint64_t to, enum peer_lane lane)
{
    return lanes[of_peers(peers)->number][number_of(to)][lane].bytes > PEERS_BUSY_BYTES;
}

bool peers_send_on(struct peers *peers, uint64_t to, enum peer_lane lane, struct slice body)
{
    struct sim_node *sim = of_peers(peers);
    unsigned number = number_of(to);
    witness_said(sim, body);
    digest_add(body);
    if (!number || !is_linked(sim, &nodes[number])) return false;
    if (lanes[sim->number][number][lane].bytes + body.size > PEERS_QUEUE_MAX) return false;
    post(sim, number, to, lane, NO_GREETING, body);
    return true;
}

void peers_flush(struct peers *peers)
{
    (void)peers;
}

struct peer_link_state peers_state(const struct peers *peers, uint64_t node)
{
    unsigned number = number_of(node);
    struct peer_link_state link = {.error = "cut"};
    link.up = number && is_linked(of_peers(peers), &nodes[number]) && !of_peers(peers)->cut[number];
    return link;
}

struct peer_traffic peers_traffic(const struct peers *peers, uint64_t node)
{
    unsigned from = of_peers(peers)->number, to = number_of(node);
    const struct packet_lane *both = lanes[from][to];
    uint64_t queued =
        lesser(both[PEER_URGENT].bytes + both[PEER_BULK].bytes, bandwidth_queued_bytes(from, to));
    uint64_t sent = both[PEER_URGENT].sent_bytes + both[PEER_BULK].sent_bytes;
    return (struct peer_traffic){.queued_bytes = queued, .delivered_bytes = sent - queued};
}

static void deliver(const struct packet *packet)
{
    struct sim_node *to = &nodes[packet->to];
    bool strangers = packet->cluster && to->identity.cluster && packet->cluster != to->identity.cluster;
    bool called = !packet->to_id || packet->to_id == to->identity.node ||
                  (packet->greeting && one_is_new(packet->cluster, to->identity.cluster));
    if (!to->node || strangers || !called) return;
    if (nodes[packet->from].cut[packet->to] || packet->to_identities != to->identities) return;
    bool dialed = packet->greeting == GREETING, answers_any = packet->greeting == GREETING_BACK_TO_ANY;
    if (dialed && is_uninvited(packet->cluster, packet->to_id, to)) {
        mark(MARK_UNINVITED_DIAL_REJECTED);
        return;
    }
    /* Real connections end with their process, and lib/raft/lost_entries.c relies on that. */
    if (packet->turn_ms < to->connected_ms || packet->turn_ms < nodes[packet->from].connected_ms) return;
    bool gone = packet->greeting == ENDED || packet->greeting == FLAPPED;
    if (gone && (to->cut[packet->from] || (packet->greeting == ENDED && nodes[packet->from].node))) return;
    if (gone) {
        witness_gone(to, packet->id);
        judge_elections_gone(to, packet->id);
    }
    if (packet->greeting == ARRIVING) witness_arriving(to, packet->from);
    struct peer_frame *frame = arena_alloc(&to->inbox, sizeof *frame);
    *frame = (struct peer_frame){.from = packet->id,
                                 .cluster = packet->cluster,
                                 .process = packet->process,
                                 .greeting = dialed || answers_any || packet->greeting == GREETING_BACK,
                                 .is_at_named_address = answers_any,
                                 .sought = dialed ? packet->to_id : 0,
                                 .arriving = packet->greeting == ARRIVING,
                                 .gone = gone,
                                 .name = nodes[packet->from].name,
                                 .address = nodes[packet->from].advertise,
                                 .body = arena_copy(&to->inbox, slice_of(packet->bytes, packet->size))};
    judge_presence_frame(to, frame->body, packet->turn_ms);
    CHAIN_APPEND(&to->frames, frame, link);
    if (to->run_at_ms > world.now_ms) to->run_at_ms = world.now_ms;
    if (dialed)
        post(to, packet->from, packet->id, PEER_URGENT, packet->to_id ? GREETING_BACK : GREETING_BACK_TO_ANY,
             slice_of(NULL, 0));
}

void network_unthrottle(void)
{
    struct heap throttled = packets;
    packets = (struct heap){0};
    for (struct timer *timer; (timer = heap_first(&throttled));) {
        struct packet *first = CONTAINER_OF(timer, struct packet, at);
        heap_remove(&throttled, timer);
        for (struct packet *packet = first; packet; packet = packet->next)
            packet->due_ms = packet->unthrottled_ms;
        heap_set(&packets, timer, first->due_ms);
    }
    heap_free(&throttled);
    for (unsigned n = 1; n <= NODES_MAX; n++) bandwidth_limit(n, 0, 0);
}

uint64_t network_next_ms(void)
{
    const struct timer *first = heap_first(&packets);
    return first ? first->at_ms : UINT64_MAX;
}

void network_step(void)
{
    for (struct timer *first; (first = heap_first(&packets)) && first->at_ms <= world.now_ms;) {
        struct packet *packet = CONTAINER_OF(first, struct packet, at);
        heap_remove(&packets, first);
        struct packet_lane *lane = &lanes[packet->from][packet->to][packet->lane];
        lane->bytes -= packet->size;
        if (lane->last == packet) lane->last = NULL;
        if (packet->next) heap_set(&packets, &packet->next->at, packet->next->due_ms);
        deliver(packet);
        free(packet);
    }
}
