/* Elections: PreVote (thesis 9.6), stickiness and CheckQuorum (4.2.3, 6.2) together. */
#include "raft/internal.h"

#include "base/check.h"
#include "base/min_max.h"

/* What was to be said in the former term is of no use to anyone, and need not be true once the new one's
 * entries are saved with it. */
static void enter_term(struct raft *raft, uint64_t term, uint64_t vote)
{
    CHECK(term > raft->hard.term);
    raft->hard.term = term;
    raft->hard.vote = vote;
    raft->round_answered = raft->index_answered = 0;
    raft->hard_dirty = true;
    ring_drop_last(&raft->queued_after, raft->queued_after.count);
    ring_drop_last(&raft->output_after, raft->output_after.count);
}

static uint64_t raft_random(struct raft *raft)
{
    raft->random ^= raft->random << 13; /* Marsaglia, "Xorshift RNGs", 2003 */
    raft->random ^= raft->random >> 7;
    raft->random ^= raft->random << 17;
    return raft->random;
}

void raft_reset_election(struct raft *raft)
{
    uint64_t least = raft->settings.election_ms;
    raft->election_at_ms = raft->now_ms + least + 1 + raft_random(raft) % (least - 1);
}

void raft_become_follower(struct raft *raft, uint64_t term, uint64_t leader)
{
    CHECK(term >= raft->hard.term);
    if (term > raft->hard.term) enter_term(raft, term, 0);
    bool changed = raft->role != RAFT_FOLLOWER || raft->leader != leader, led = raft->role == RAFT_LEADER;
    if (led) raft->heard_at_ms = raft_quorum_heard_ms(raft);
    raft->role = RAFT_FOLLOWER;
    if (led) {
        raft_forget_rounds(raft);
        raft_follow_config(raft); /* without those that leave */
    }
    raft->leader = leader;
    raft->transfer_to = raft->transfer_until_ms = 0;
    if (leader) raft->heard_at_ms = raft->now_ms;
    if (changed || leader) raft_reset_election(raft);
}

bool raft_heard_lately(const struct raft *raft)
{
    if (raft->role == RAFT_LEADER) return true; /* CheckQuorum ends that by itself */
    return raft->leader && raft->now_ms - raft->heard_at_ms < raft->settings.election_ms;
}

static size_t granted(const struct raft *raft)
{
    size_t count = raft_is_voter(raft, raft->settings.self);
    if (!raft_doubt_allows(raft, entries_last(&raft->log), entries_last_term(&raft->log))) count = 0;
    for (size_t i = 0; i < raft->peer_count; i++) count += raft->peers[i].votes && raft->peers[i].granted;
    return count;
}

static void ask_all(struct raft *raft, enum raft_message_kind kind, uint64_t term, bool transfer)
{
    for (size_t i = 0; i < raft->peer_count; i++) {
        raft->peers[i].granted = false;
        if (!raft->peers[i].votes) continue;
        struct raft_message message = {.kind = kind,
                                       .from = raft->settings.self,
                                       .to = raft->peers[i].id,
                                       .term = term,
                                       .transfer = transfer,
                                       .index = entries_last(&raft->log),
                                       .log_term = entries_last_term(&raft->log)};
        if (kind == RAFT_PRE_VOTE)
            raft_send_now(raft, message);
        else
            raft_send_after(raft, message); /* the own vote must be durable first */
    }
}

void raft_stand(struct raft *raft, bool transfer)
{
    raft->role = RAFT_CANDIDATE;
    enter_term(raft, raft->hard.term + 1, raft->settings.self);
    raft->leader = 0;
    raft_reset_election(raft);
    ask_all(raft, RAFT_VOTE, raft->hard.term, transfer);
    if (granted(raft) >= raft_quorum(raft)) raft_lead(raft);
}

/* The leader is gone, but the others may learn it only a moment later, or two may stand at once. */
static void ask_again_soon(struct raft *raft)
{
    uint64_t heartbeat_ms = raft->settings.heartbeat_ms;
    if (raft->now_ms < raft->eager_until_ms)
        raft->election_at_ms = raft->now_ms + heartbeat_ms + raft_random(raft) % heartbeat_ms;
}

void raft_campaign(struct raft *raft)
{
    bool may = raft_may_stand(raft);
    raft_reset_election(raft);
    ask_again_soon(raft);
    raft->leader = 0; /* whoever it is does not reach this node */
    if (!may) return;
    raft->role = RAFT_PRE_CANDIDATE;
    ask_all(raft, RAFT_PRE_VOTE, raft->hard.term + 1, false);
    if (granted(raft) >= raft_quorum(raft)) raft_stand(raft, false);
}

/* With a pause of chance, since all who followed it learn it at once. */
bool raft_gone(struct raft *raft, uint64_t node, uint64_t now_ms)
{
    if (now_ms > raft->now_ms) raft->now_ms = now_ms;
    if (raft->role != RAFT_FOLLOWER || !raft->leader || raft->leader != node) return false;
    raft->leader = 0;
    raft->eager_until_ms = raft->now_ms + raft->settings.election_ms;
    raft->election_at_ms = raft->now_ms + raft_random(raft) % raft->settings.heartbeat_ms;
    return true;
}

static bool log_is_as_new(const struct raft *raft, const struct raft_message *message)
{
    if (!raft_doubt_allows(raft, message->index, message->log_term)) return false;
    uint64_t term = entries_last_term(&raft->log);
    return message->log_term > term ||
           (message->log_term == term && message->index >= entries_last(&raft->log));
}

static void reply(struct raft *raft, const struct raft_message *to, uint64_t term, bool reject)
{
    bool pre = to->kind == RAFT_PRE_VOTE;
    struct raft_message message = {.kind = pre ? RAFT_PRE_VOTE_REPLY : RAFT_VOTE_REPLY,
                                   .from = raft->settings.self,
                                   .to = to->from,
                                   .term = term,
                                   .reject = reject};
    if (pre)
        raft_send_now(raft, message);
    else
        raft_send_after(raft, message);
}

/* The message's term is at least the own one here, except for pre-votes, whose term is only a proposal. */
void raft_receive_vote(struct raft *raft, const struct raft_message *message)
{
    if (message->kind == RAFT_PRE_VOTE) {
        bool grant =
            message->term > raft->hard.term && log_is_as_new(raft, message) && !raft_heard_lately(raft);
        /* It stands once its own vote is saved: whoever stood meanwhile would take votes from it. */
        if (grant && raft->now_ms < raft->eager_until_ms) raft_reset_election(raft);
        reply(raft, message, grant ? message->term : raft->hard.term, !grant);
        return;
    }
    bool free = raft->hard.vote == message->from || (raft->hard.vote == 0 && raft->leader == 0);
    bool grant = message->term == raft->hard.term && free && log_is_as_new(raft, message);
    if (grant) {
        raft->hard_dirty |= raft->hard.vote != message->from;
        raft->hard.vote = message->from;
        raft_reset_election(raft);
    }
    /* Two candidates may have split the vote. Only the one with the lower ID tries again soon. */
    if (raft->role == RAFT_CANDIDATE && message->term == raft->hard.term &&
        raft->settings.self < message->from)
        raft->election_at_ms = lesser(raft->election_at_ms, raft->now_ms + 2 * raft->settings.heartbeat_ms);
    reply(raft, message, raft->hard.term, !grant);
}

void raft_receive_vote_reply(struct raft *raft, const struct raft_message *message)
{
    bool pre = message->kind == RAFT_PRE_VOTE_REPLY;
    uint64_t asked = pre ? raft->hard.term + 1 : raft->hard.term;
    struct peer *peer = raft_peer(raft, message->from);
    if (raft->role != (pre ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE) || !peer || message->term != asked) return;
    if (message->reject) {
        ask_again_soon(raft);
        return;
    }
    peer->granted = true;
    if (granted(raft) < raft_quorum(raft)) return;
    if (pre)
        raft_stand(raft, false);
    else
        raft_lead(raft);
}
