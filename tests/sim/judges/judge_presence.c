/* A grant that needs no wait.take must rest on the same facts as one that does:
 * 1. An entry names a follower's session only if that follower's confirmation reached the leader in the turn
 *    that appended the entry.
 * 2. The waiter had not visibly disconnected, and its node had not died, when the node confirmed.
 *
 * kept.c checks that every other grant to a vanished client is rolled back, and believers.c checks that no
 * grant is rolled back once a client has received it. */
#include "tests/sim/judges/judge_presence.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/grant/grant.h"
#include "coord/level.h"
#include "tests/sim/judges/ledger.h"

typedef unsigned long long number;

enum { ARRIVALS_MAX = 64 };

struct confirmation {
    uint64_t session, turn_ms; /* turn_ms is when the turn of the confirming node began. */
    enum mark kind;
};

static struct watched_node {
    struct confirmation arrived[ARRIVALS_MAX]; /* The confirmations that the node's next turn receives. */
    size_t count;
    uint64_t term, last_index; /* Of the node's log, after its previous turn. */
} watched[NODES_MAX + 1];

static struct map used; /* key_of_use -> struct confirmation */

static uint64_t key_of_use(uint64_t index, uint64_t term, uint64_t session)
{
    uint64_t parts[] = {index, term, session};
    return row_hash(slice_of(parts, sizeof parts), SLICE("")) | 1;
}

static struct confirmation *arrived_for(struct watched_node *node, uint64_t session)
{
    for (size_t i = 0; i < node->count; i++)
        if (node->arrived[i].session == session) return &node->arrived[i];
    return NULL;
}

/* Of several confirmations in one turn, the leader may rely on any, so the oldest counts. */
void judge_presence_frame(const struct sim_node *to, struct slice frame, uint64_t turn_ms)
{
    struct watched_node *node = &watched[to->number];
    struct wire_presence wire = {0};
    struct arena arena = {0};
    if (wire_take_kind(&frame) != WIRE_PRESENCE) return;
    CHECK(record_decode(wire_record(WIRE_PRESENCE), &wire, frame, &arena));
    arena_free(&arena);
    struct confirmation *known = arrived_for(node, wire.session);
    if (known && known->turn_ms <= turn_ms) return;
    CHECK(known || node->count < ARRIVALS_MAX);
    if (!known) known = &node->arrived[node->count++];
    *known = (struct confirmation){wire.session, turn_ms,
                                   wire.requested_ms ? MARK_OFFER_CONFIRMED_ON_REQUEST
                                                     : MARK_OFFER_CONFIRMED_UNASKED};
}

static void check_appended(const struct sim_node *sim, const struct raft_entry *entry)
{
    struct arena arena = {0};
    struct command command;
    CHECK(command_decode(entry->payload, &arena, &command));
    const uint64_t *sessions = command.present.items;
    for (size_t i = 0; i < command.present.count; i++) {
        struct confirmation own = {sessions[i], world.now_ms, MARK_OFFER_CONFIRMED_BY_LEADER};
        const struct confirmation *source =
            ledger_node(sessions[i]) == sim ? &own : arrived_for(&watched[sim->number], sessions[i]);
        if (!source)
            sim_fail("%s names session L%llx in entry %llu without a confirmation from this turn", sim->name,
                     (number)sessions[i], (number)entry->index);
        struct confirmation *copy = memory_new(sizeof *copy);
        *copy = *source;
        map_put(&used, key_of_use(entry->index, entry->term, sessions[i]), copy);
    }
    arena_free(&arena);
}

void judge_presence_turn(const struct sim_node *sim)
{
    struct watched_node *node = &watched[sim->number];
    struct raft_status status = raft_status(sim->node->raft);
    bool led = status.role == RAFT_LEADER && status.term == node->term;
    for (uint64_t index = node->last_index + 1; led && index <= status.last_index; index++) {
        const struct raft_entry *entry = raft_entry_at(sim->node->raft, index);
        if (entry && entry->kind == RAFT_COMMAND && entry->term == status.term) check_appended(sim, entry);
    }
    node->count = 0;
    node->term = status.term;
    node->last_index = status.last_index;
}

static bool is_present(const struct command *command, uint64_t session)
{
    const uint64_t *sessions = command->present.items;
    for (size_t i = 0; i < command->present.count; i++)
        if (sessions[i] == session) return true;
    return false;
}

static bool outlasts_a_short_lease(const struct asked *asked)
{
    return asked->lease || strncmp(asked->operation->name, "queue.", strlen("queue.")) == 0;
}

/* The confirmation is unknown if the leader died in the turn that appended the entry. */
static void check_early_grant(const struct apply *apply, struct asked *asked)
{
    const struct confirmation *confirmation =
        map_get(&used, key_of_use(apply->index, apply->term, asked->session));
    asked->taken = true;
    if (!confirmation) return;
    if (outlasts_a_short_lease(asked)) mark(confirmation->kind);
    if (asked->gone_ms && !asked->unseen && asked->gone_ms < confirmation->turn_ms)
        sim_fail(
            "entry %llu finalizes a grant to c%u, who left %llu ms before its node confirmed its presence",
            (number)apply->index, asked->who, (number)(confirmation->turn_ms - asked->gone_ms));
}

void judge_presence_entry(const struct apply *apply, const struct command *command)
{
    if (command->present.count && !rule_holds(apply, RULE_OFFERS_CONFIRMED_EARLY))
        sim_fail("entry %llu names sessions at level %llu", (number)apply->index, (number)apply->level);
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        struct asked *asked = answer->to_index == apply->index ? NULL : ledger_asked_at(answer->to_index);
        if (!asked || !grant_has_undo(asked->operation) || answer->offered ||
            answer->shape != asked->operation->result)
            continue;
        if (command->operation == operation_wait_take) {
            if (rule_holds(apply, RULE_OFFERS_CONFIRMED_EARLY)) mark(MARK_OFFER_TAKEN_LATER);
        } else if (is_present(command, asked->session)) {
            check_early_grant(apply, asked);
        }
    }
}
