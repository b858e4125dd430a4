/* The Raft consensus core: elections, log replication, commitment and read rounds. It has no clock, no I/O
 * and no randomness other than its seed, so the same calls produce the same outputs on every machine.
 *
 * It follows Ongaro's thesis, "Consensus: Bridging Theory and Practice" (2014): PreVote (9.6), CheckQuorum
 * (6.2), leader stickiness (4.2.3), sending in parallel with the leader's own disk write (10.2.1) and
 * ReadIndex (6.4). README.md lists the safety rules.
 *
 * In each iteration of its event loop, the caller does the following:
 * 1. Feed the inputs: raft_tick, raft_receive, raft_propose and raft_read.
 * 2. Call raft_output exactly once, and send output.now.
 * 3. Save the output's hard state and entries durably, then call raft_saved.
 * 4. Send output.after. These messages must never leave before the save is durable.
 * 5. Apply the entries up to raft_committed.
 *
 * If flushes are slow, the loop can continue during a flush; see raft_flushing.
 *
 * The core copies every payload that it keeps. The entries and messages that it returns stay valid until
 * the next call that takes a non-const struct raft. */
#ifndef COORDD_RAFT_RAFT_H
#define COORDD_RAFT_RAFT_H

#include "base/slice.h"

enum {
    RAFT_VOTERS_MAX = 7,
    RAFT_MEMBERS_MAX = 9,
    RAFT_NAME_SIZE = 64,     /* a member's name, including the terminating NUL */
    RAFT_ADDRESS_SIZE = 124, /* HOST:PORT, including the terminating NUL */
    RAFT_PAYLOAD_MAX = 5 * 1024 * 1024,
    /* A peer has at most this many unacknowledged payload bytes in flight, and one more message. */
    RAFT_INFLIGHT_BYTES = 4 * 1024 * 1024
};

enum raft_entry_kind { RAFT_COMMAND = 1, RAFT_NOOP = 2, RAFT_CONFIG = 3 };

struct raft_entry {
    uint64_t index, term; /* both start at 1 */
    enum raft_entry_kind kind;
    uint32_t chain; /* see raft_chain */
    struct slice payload;
};

/* Returns an entry's chain checksum: a CRC-32C over the previous entry's chain checksum and this entry's
 * index, term, kind and payload. Equal checksums indicate that two logs are identical up to that entry.
 * They are verified in every AppendEntries and at every startup. */
uint32_t raft_chain(uint32_t previous, const struct raft_entry *entry);

/* The hard state: what must be durable in addition to the entries. `commit` is only a hint, namely the
 * commit index that was known when the state was written. */
struct raft_hard {
    uint64_t term, vote /* node ID, or 0 */, commit;
};

/* The role of a member. The values are stored in the log and must never change. */
enum raft_membership {
    RAFT_VOTER = 1,
    RAFT_LEARNER = 2, /* receives the log and becomes a voter once it has caught up */
    RAFT_OBSERVER = 3 /* receives the log and is not promoted automatically */
};

struct raft_member {
    uint64_t node; /* random, nonzero and never reused */
    enum raft_membership membership;
    char name[RAFT_NAME_SIZE];       /* for display; the core does not interpret it */
    char address[RAFT_ADDRESS_SIZE]; /* HOST:PORT of the peer port; the core does not interpret it */
};

/* The members of the cluster. A RAFT_CONFIG entry carries this struct, encoded by raft_config_encode. A
 * configuration takes effect as soon as its entry is appended. A node that is waiting to be added starts
 * with an empty configuration, so it never starts an election. Unused members and the unused bytes of
 * strings are zero. */
struct raft_config {
    struct raft_member members[RAFT_MEMBERS_MAX];
    size_t member_count;
};

struct buffer;
void raft_config_encode(const struct raft_config *config, struct buffer *out);
/* Returns false if the payload is not a valid configuration: for example, if it has no members, a
 * duplicate node, too many voters, or a string that is too long. */
bool raft_config_decode(struct slice payload, struct raft_config *config);
/* Returns NULL if the node is not a member. */
const struct raft_member *raft_config_member(const struct raft_config *config, uint64_t node);
/* Returns the size of the smallest majority of the voters. */
size_t raft_config_quorum(const struct raft_config *config);

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

enum raft_message_kind {
    RAFT_PRE_VOTE = 1, /* asks whether the peer would vote in `term`; changes nothing durable */
    RAFT_PRE_VOTE_REPLY,
    RAFT_VOTE,
    RAFT_VOTE_REPLY,
    RAFT_APPEND, /* AppendEntries; a heartbeat if it has no entries */
    RAFT_APPEND_REPLY,
    RAFT_TIMEOUT_NOW /* transfer: start an election now if your log ends at (index, log_term) */
};

struct raft_message {
    enum raft_message_kind kind;
    uint64_t from, to, term;
    /* In a vote request: the last log index. In an append: the index before entries[0]. In an append
     * reply: the last matching index or, if rejected, a hint where the logs may agree. */
    uint64_t index;
    uint64_t log_term; /* the term of the entry at `index` */
    uint32_t chain;    /* append: chain checksum of the entry at `index`, or 0 if unknown */
    uint64_t commit;   /* append: the leader's commit index; rejected append reply: the rejected index */
    uint64_t round;    /* append: the newest read round; reply: the round acknowledged; 0 for none */
    bool reject;       /* reply: the request was rejected */
    bool transfer;     /* vote request: the leader asked for this election, so stickiness does not apply */
    /* Not encoded. The append belongs to the stream of entries, in which reordering looks like a loss. All
     * other messages are small and may overtake that stream. */
    bool in_stream;
    const struct raft_entry *entries;
    size_t entry_count;
};

struct raft_settings {
    uint64_t self;
    uint64_t seed;         /* randomizes election timeouts */
    uint64_t heartbeat_ms; /* >= 1 */
    /* At least 5 * heartbeat_ms. The election timeout is drawn from [election_ms + 1, 2 * election_ms). */
    uint64_t election_ms;
    size_t batch_bytes_max; /* payload bytes per append message; a larger entry is sent alone */
    size_t inflight_max;    /* unacknowledged append messages with entries, per peer */
};

/* The state that a node has read from its disk. The base is the entry just before the first one kept. In a
 * new log, its index, term and chain checksum are 0. */
struct raft_restored {
    struct raft_hard hard;
    struct raft_config config; /* the configuration in effect at the base */
    uint64_t base_index, base_term;
    uint32_t base_chain;
    /* Contiguous from base_index + 1. Entries up to `applied` need no payload, except for RAFT_CONFIG. */
    const struct raft_entry *entries;
    size_t entry_count;
    uint64_t applied; /* last entry in the state machine; base_index <= applied <= last index */
    /* If not 0, the log may lack entries that this node acknowledged up to this term (lost_entries.c). The
     * caller must pass it at each start until raft_status reports 0. */
    uint64_t doubt_term;
};

struct raft;

/* Starts as a follower. The caller must have validated its disk: an impossible state (a term below an
 * entry's term, a commit index after the last entry, a gap) aborts the process. */
struct raft *raft_new(const struct raft_settings *settings, const struct raft_restored *restored,
                      uint64_t now_ms);
void raft_free(struct raft *raft);

/* Advances the time, which must never go backward. Call it when raft_next_ms is reached; extra calls are
 * harmless. */
void raft_tick(struct raft *raft, uint64_t now_ms);
/* Reports that this node sent nothing for this long. A leader then postpones its next check of the quorum, by
 * one election timeout at most. An entry that stalled the leader will stall the followers next. */
void raft_stalled(struct raft *raft, uint64_t stall_ms);
/* Reports that the process of `node` appears to have exited. If this node was following it, the function
 * returns true, and this node asks for pre-votes within one heartbeat interval instead of waiting for the
 * election timeout. A wrong report is safe: peers that still hear from that leader reject the pre-vote. */
bool raft_gone(struct raft *raft, uint64_t node, uint64_t now_ms);
/* Reports that a long message from `node` is still arriving. Its heartbeats or replies may be queued after that
 * message, so their absence starts no election. This confirms no read round. */
void raft_arriving(struct raft *raft, uint64_t node, uint64_t now_ms);
uint64_t raft_next_ms(const struct raft *raft);

void raft_receive(struct raft *raft, const struct raft_message *message, uint64_t now_ms);

/* Appends an entry to the leader's log and returns its index. Returns 0 if this node is not the leader or
 * is transferring leadership. */
uint64_t raft_propose(struct raft *raft, enum raft_entry_kind kind, struct slice payload);

/* --- membership changes: one member at a time (thesis 4.1), after the term's no-op is committed --- */

enum raft_refusal {
    RAFT_ACCEPTED,
    RAFT_NOT_LEADER,
    RAFT_NOT_READY,      /* the leader has not committed an entry of its own term yet */
    RAFT_CHANGE_PENDING, /* another change is not committed yet */
    /* Invalid change: no member or more than one differs, there are too many members or no voter, a new
     * node would start as a voter, or a voter would become a learner. */
    RAFT_INVALID_CHANGE,
    RAFT_BEHIND, /* the member has not caught up, so it cannot become a voter */
    /* too few of the new voters respond, or the target of a transfer is not a responsive voter */
    RAFT_NO_QUORUM,
    RAFT_TRANSFERRING /* a leadership transfer is in progress */
};
/* Appends a configuration that differs from the current one in exactly one member. That member can be
 * added (as a learner or observer), promoted, demoted to observer, removed, replaced by a non-voting node,
 * or given a different name or address. Returns the entry's index, or 0 with the reason in *why.
 *
 * A change of the voters counts as pending for the next such change until a quorum of the new voters has
 * acknowledged the read rounds that were confirmed before it. That takes at most one heartbeat.
 *
 * A leader that removes or demotes itself steps down once the change is committed, and asks the most
 * up-to-date voter to start an election. A removed node receives the log for two more election timeouts so
 * that it learns of its removal. Messages can therefore be addressed to a node that is not a member. */
uint64_t raft_change(struct raft *raft, const struct raft_config *next, enum raft_refusal *why);
const struct raft_config *raft_config_in_force(const struct raft *raft);
/* Returns the configuration in effect at `index`, where base <= index <= last index. */
const struct raft_config *raft_config_at(const struct raft *raft, uint64_t index);
/* Returns a learner whose promotion raft_change would accept now, or 0 if there is none. */
uint64_t raft_learner_ready(const struct raft *raft);

/* --- leadership transfer (thesis 3.10) --- */

/* Transfers leadership to the voter `to`, or to the most up-to-date voter if `to` is 0. During the
 * transfer, raft_propose and raft_change fail. The transfer ends when this node loses leadership. If that
 * does not happen within election_ms, this node continues as the leader. */
enum raft_refusal raft_transfer(struct raft *raft, uint64_t to);
bool raft_transferring(const struct raft *raft);

/* --- peers that need entries that are no longer in memory --- */

/* Returns true if a peer needs entries that are only in the log on disk, and sets *node and *first. The
 * caller then reads entries starting at *first (at least one, and up to batch_bytes_max) and passes them
 * to raft_supply. They must stay valid and unchanged until the output has been sent. Repeat this before
 * raft_output until the function returns false. */
bool raft_wants_entries(struct raft *raft, uint64_t *node, uint64_t *first);
void raft_supply(struct raft *raft, uint64_t node, const struct raft_entry *entries, size_t count);

/* A peer whose next entry is at or before the base is in state RAFT_PEER_NEEDS_SNAPSHOT. The caller sends
 * it a snapshot outside the core and reports the result here. `index` is the last entry in the snapshot,
 * and `term` is the term in which the peer acknowledged it. */
void raft_snapshot_done(struct raft *raft, uint64_t node, uint64_t term, uint64_t index);

/* raft_install restarts the in-memory log after a snapshot that has become this node's state. The log on
 * disk must already have been restarted durably. Requires that index > raft_committed, raft_is_saved is
 * true, and raft_has(index, term) is false. */
struct raft_base {
    uint64_t index, term;
    uint32_t chain;
    struct raft_config config; /* the configuration in effect at `index` */
};
void raft_install(struct raft *raft, const struct raft_base *base);
/* Returns true if a snapshot that ends at (index, term) is unnecessary, because the log holds that entry
 * durably or is already committed up to `index`. A snapshot covers only committed entries, so in the first
 * case this call also raises the commit index to `index`. */
bool raft_has(struct raft *raft, uint64_t index, uint64_t term);
/* Looks up the term and the chain checksum of an entry. Returns false unless base <= index <= last index. */
bool raft_place(const struct raft *raft, uint64_t index, uint64_t *term, uint32_t *chain);

/* Opens a read round, or joins the one that has not been sent yet, and returns its number. The round is
 * confirmed once a quorum has acknowledged a heartbeat that was sent after this call. Round numbers are
 * never reused and increase across all terms of this process. Returns 0 if this node is not the leader. */
uint64_t raft_read(struct raft *raft);
/* Returns the newest round that is confirmed in the current term, which implies all earlier ones. It is
 * reset to 0 when leadership changes. A read that joined round r may be served once all of these hold:
 * - The leader was ready (raft_status) when the round was opened, and is still in the same term.
 * - raft_round_confirmed is at least r.
 * - The state machine has applied the commit index that raft_status reported when the round was opened. */
uint64_t raft_round_confirmed(const struct raft *raft);

struct raft_output {
    bool save_hard; /* `hard` must be written */
    struct raft_hard hard;
    /* Contiguous entries to write. They replace everything already written at or after entries[0].index. */
    const struct raft_entry *entries;
    size_t entry_count;
    bool truncates;                 /* entries[0].index has been written before */
    const struct raft_message *now; /* may be sent before the save */
    size_t now_count;
    const struct raft_message *after; /* must not be sent until the save is durable */
    size_t after_count;
};

/* Returns what the caller must save and send. Each item is returned only once, and the caller must follow
 * up with raft_saved or raft_flushing. */
void raft_output(struct raft *raft, struct raft_output *output);
/* Reports that the save is durable. Only now does a leader count its own copy toward the commit quorum. */
void raft_saved(struct raft *raft);
/* Reports that the output has been written and that its flush is in progress. The caller continues its
 * loop and, once the flush has finished, calls raft_saved between two iterations. Until then:
 * - Every further raft_output must also be followed by raft_flushing.
 * - Those outputs have nothing to save, and their messages acknowledge only what is durable.
 *
 * The caller must not send output.after of the output that is being flushed. The core returns those
 * messages in output.now after raft_saved. */
void raft_flushing(struct raft *raft);
/* Returns true if no save or flush is in progress and the next output has nothing to save. */
bool raft_is_saved(const struct raft *raft);

/* Returns the highest index that is both committed and durable on this node. Entries up to it may be
 * applied. */
uint64_t raft_committed(const struct raft *raft);
/* Returns the entry at `index`, or NULL if it is after the end of the log or its payload was dropped. */
const struct raft_entry *raft_entry_at(const struct raft *raft, uint64_t index);
/* Reports that the state machine has applied the entries up to `index`, and drops the payloads up to index
 * - keep. A leader retains those that a responsive, replicating peer still lacks, as long as the entries
 * in memory take less than inflight_max * batch_bytes_max. */
void raft_applied(struct raft *raft, uint64_t index, uint64_t keep);
/* Reports that the log on disk now begins after `index` (raftlog_trim). That entry becomes the base. */
void raft_trimmed(struct raft *raft, uint64_t index);

struct raft_status {
    enum raft_role role;
    uint64_t term, leader /* 0 if unknown */, commit, last_index, last_term;
    /* This node is the leader and has committed an entry of its own term. Reads, lease renewals and expiry
     * may start once that entry has been applied. */
    bool ready;
    uint64_t ready_index; /* index of that entry, the no-op of this term */
    /* On a leader, the latest time since which a quorum has responded. On other nodes, the time of the
     * last message from the leader. 0 means never. */
    uint64_t heard_ms;
    uint64_t change_index; /* index of the configuration in effect; uncommitted if above `commit` */
    uint64_t commit_heard; /* highest commit index that this node has heard of; at least `commit` */
    uint64_t doubt_term;   /* see struct raft_restored */
};
struct raft_status raft_status(const struct raft *raft);

enum raft_peer_state { RAFT_PEER_PROBE, RAFT_PEER_REPLICATE, RAFT_PEER_NEEDS_SNAPSHOT };
struct raft_peer_status {
    uint64_t node, match, next;
    enum raft_membership membership;
    enum raft_peer_state state;
    uint64_t heard_ms; /* time of its last response in this term, or 0 */
    uint64_t round;    /* the latest read round that it has acknowledged in this term, or 0 */
};
/* Fills `peers` with the leader's view of the other members and returns their number, which is at most
 * RAFT_MEMBERS_MAX. Returns 0 if this node is not the leader. */
size_t raft_peers(const struct raft *raft, struct raft_peer_status *peers);

/* Aborts if an invariant of the core is violated. The simulator calls it after every step. */
void raft_check(const struct raft *raft);

#endif
