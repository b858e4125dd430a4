/* The state of the Raft core and the functions that its source files share. */
#ifndef COORDD_RAFT_INTERNAL_H
#define COORDD_RAFT_INTERNAL_H

#include "raft/entries.h"
#include "raft/progress.h"

struct placed_config {
    uint64_t index; /* index of its entry; for the log's initial configuration, the base index or 0 */
    struct raft_config config;
};

struct raft {
    struct raft_settings settings;
    uint64_t random, now_ms;
    enum raft_role role;
    uint64_t leader; /* node ID, or 0 if the leader is unknown */
    struct raft_hard hard;
    uint64_t commit_heard; /* highest commit index that a leader reported; may exceed this node's log */
    struct entries log;
    struct ring configs; /* struct placed_config, by increasing index; the last one is in effect */
    uint64_t durable;    /* highest index known to be durable on this node */
    uint64_t written;    /* highest index that an output has asked the caller to save */
    uint64_t unsaved;    /* first index not yet passed to the caller to save; last index + 1 if none */
    bool hard_dirty;     /* the term or the vote has changed since the last output */
    /* See lost_entries.c. The index is how far this node must catch up in that term, or 0 if unknown. */
    uint64_t doubt_term, doubt_index;

    uint64_t election_at_ms; /* non-leader: when to start the next election */
    uint64_t eager_until_ms; /* after raft_gone, pre-votes are retried quickly until this time */
    uint64_t heard_at_ms;    /* time of the last message from the current leader, or 0 */
    uint64_t round_answered, index_answered; /* follower: what it last acknowledged in this term */
    uint64_t heartbeat_at_ms;                /* leader: when the next heartbeat is due */
    uint64_t quorum_at_ms;                   /* leader: when to check that a quorum still responds */
    uint64_t quorum_grace_ms; /* leader: how much longer its own stalls may postpone that check */
    uint64_t noop;            /* leader: index of the first entry of its term */
    /* Leader: the target, the deadline and the time of the last RAFT_TIMEOUT_NOW of a leadership transfer.
     * The first two are 0 if no transfer is in progress. */
    uint64_t transfer_to, transfer_until_ms, transfer_asked_ms;

    /* All members except this node. A leader also keeps recently removed members here. */
    struct peer peers[RAFT_MEMBERS_MAX];
    size_t peer_count;

    /* The newest read round that was opened, sent in a heartbeat, and confirmed (see
     * raft_round_confirmed). */
    uint64_t round, round_sent, round_confirmed;
    uint64_t round_at_change; /* round_confirmed when this leader last changed the voters */
    bool round_open;          /* `round` is open and has not been sent in a heartbeat yet */

    struct ring queued_now, queued_after; /* struct raft_message: messages for the next output */
    struct ring output_now, output_after; /* messages that were returned in an output */
    bool saving; /* raft_output was called; raft_saved or raft_flushing must follow */

    bool flushing;        /* an output has been written but is not durable yet */
    uint64_t flushing_to; /* last index of that write that has not been truncated since */
    bool hard_out;        /* the last output taken outside a flush changed the term or the vote */
};

/* election.c */
void raft_become_follower(struct raft *raft, uint64_t term, uint64_t leader);
void raft_campaign(struct raft *raft);
/* Becomes a candidate immediately, without a pre-vote. */
void raft_stand(struct raft *raft, bool transfer);
void raft_reset_election(struct raft *raft);
void raft_receive_vote(struct raft *raft, const struct raft_message *message);
void raft_receive_vote_reply(struct raft *raft, const struct raft_message *message);
bool raft_heard_lately(const struct raft *raft);

/* replicate.c */
void raft_lead(struct raft *raft);
uint64_t raft_append_own(struct raft *raft, enum raft_entry_kind kind, struct slice payload);
void raft_receive_append(struct raft *raft, const struct raft_message *message);
void raft_receive_append_reply(struct raft *raft, const struct raft_message *message);
/* Returns true if this node is the leader and its term is durable. */
bool raft_may_send(const struct raft *raft);
void raft_send_appends(struct raft *raft);
void raft_advance_commit(struct raft *raft);

uint64_t raft_quorum_heard_ms(const struct raft *raft);

/* commit_notice.c */
bool raft_notice_is_due(const struct raft *raft, const struct peer *peer);
/* Returns when the next delayed notice is due, or UINT64_MAX. */
uint64_t raft_next_notice_ms(const struct raft *raft);

/* transfer.c */
/* Steps down if this node is the leader and its removal or demotion is committed. */
void raft_leave_if_removed(struct raft *raft);
/* Sends RAFT_TIMEOUT_NOW once the target has the whole log. Aborts the transfer at its deadline. */
void raft_tend_transfer(struct raft *raft);
void raft_receive_timeout_now(struct raft *raft, const struct raft_message *message);

/* lost_entries.c */
/* Returns false if a candidate whose log ends at (index, term) may lack an entry that this node has lost. */
bool raft_doubt_allows(const struct raft *raft, uint64_t index, uint64_t term);
/* A node in doubt calls these for each message and after each save. */
void raft_doubt_observe(struct raft *raft, const struct raft_message *message);
void raft_doubt_resolve(struct raft *raft);
/* Leader only. The peer has reported that it lacks the entry at its match index. */
void raft_match_rejected(struct raft *raft, struct peer *peer, uint64_t round);

/* read.c */
void raft_confirm_rounds(struct raft *raft);
/* Whether a quorum of the current voters has acknowledged every round that earlier voters confirmed. */
bool raft_rounds_carried_over(const struct raft *raft);
void raft_forget_rounds(struct raft *raft);

/* config.c */
const struct placed_config *raft_placed_now(const struct raft *raft);
bool raft_is_voter(const struct raft *raft, uint64_t node);
bool raft_may_stand(const struct raft *raft);
size_t raft_quorum(const struct raft *raft);
void raft_config_push(struct raft *raft, uint64_t index, struct slice payload);
void raft_config_undo(struct raft *raft, uint64_t from);
void raft_config_trim(struct raft *raft, uint64_t index);
/* Rebuilds the list of peers from the configuration in effect. */
void raft_follow_config(struct raft *raft);
struct peer *raft_peer(struct raft *raft, uint64_t node);
const struct peer *raft_peer_of(const struct raft *raft, uint64_t node);
/* Leader only. Returns true if the peer has responded within an election timeout; false for NULL. */
bool raft_hears(const struct raft *raft, const struct peer *peer);
/* Returns the largest value that a quorum of voters has reached. `own` is this node's value, and `of`
 * returns the value of a peer. */
uint64_t raft_quorum_reached(const struct raft *raft, uint64_t own, uint64_t (*of)(const struct peer *peer));

/* raft.c */
/* Returns true if the current term and vote are durable. */
bool raft_hard_is_saved(const struct raft *raft);
void raft_send_now(struct raft *raft, struct raft_message message);
void raft_send_after(struct raft *raft, struct raft_message message);

#endif
