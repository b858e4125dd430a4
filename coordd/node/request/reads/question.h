/* Carries questions to the leader. A question needs no log entry and is harmless to repeat. It is served after a
 * quorum has confirmed a read round that began after it arrived, and this node has applied the round's read index.
 *
 *     on the leader:  QUEUED -> IN_ROUND ----------> served
 *     on a follower:  QUEUED -> SENT -> CONFIRMED -> served
 *
 * A change of the leader returns every question to QUEUED, so the state also shows which role this node has.
 * This module owns the numbers, the repetition after a loss, the deadlines and the memory. Each kind of question
 * has a struct that begins with a struct question, and a struct question_kind. */
#ifndef COORDD_NODE_REQUEST_READS_QUESTION_H
#define COORDD_NODE_REQUEST_READS_QUESTION_H

#include "api/call/mailbox.h"
#include "base/heap.h"
#include "base/map.h"
#include "coord/apply.h"
#include "coordd/node/wire.h"

struct node;

enum question_state { QUESTION_QUEUED, QUESTION_IN_ROUND, QUESTION_SENT, QUESTION_CONFIRMED };

struct question {
    CHAIN_LINK(question) link;
    const struct question_kind *kind;
    enum question_state state;
    uint64_t number;
    struct call *call;      /* The call of this node's client that the question holds, or NULL. */
    uint64_t arrived_ms;    /* A renewal counts from this time. */
    uint64_t deadline_ms;   /* 0 selects the time for which the node holds any call. */
    bool is_single_renewal; /* These two select its priority (renewals.h). */
    size_t batch_bytes;

    uint64_t round;              /* IN_ROUND */
    uint64_t first_sent_ms;      /* TTLs count from here, because a reply may be to the first frame. */
    uint64_t sent_ms, resend_ms; /* SENT */
    uint64_t confirmed_ms;       /* CONFIRMED */
    uint64_t index;              /* IN_ROUND and CONFIRMED: the read index */

    /* No working memory goes into the arena of the call, which may wait for a change afterwards. */
    struct arena arena;
    struct arena received; /* The leader's response, or a follower's call. A restart frees it. */
};

/* What the earlier questions use of the limits on work in flight. */
struct question_window {
    size_t batch_bytes, queries;
    bool is_full; /* A question may be waiting for another to end. */
};

struct question_failure {
    enum outcome outcome;
    const char *detail;
    bool ends_all;   /* Otherwise only overdue questions fail. */
    bool drops_hold; /* A result: see questions_fail. */
};

/* The two serve functions and end_early return true if the question has ended. Every kind needs serve_in_round, this
 * node's own kinds also send and serve_confirmed, and those with a call also fail. */
struct question_kind {
    size_t size;
    enum call_wait wait; /* What its call waits for. */
    bool is_remote;      /* A follower has sent it, and will send it to the next leader. */
    /* Whether it may leave QUEUED. This sees the questions of all states in their order of arrival. */
    bool (*admit)(struct node *node, struct question *question, struct question_window *window);
    /* When `admit` must next see the question, or UINT64_MAX. */
    uint64_t (*admit_at_ms)(const struct node *node, const struct question *question);

    void (*prepare_round)(struct node *node, struct question *question);
    bool (*serve_in_round)(struct node *node, struct question *question);

    void (*prepare_frame)(struct node *node, struct question *question);
    /* Returns true if the frame is so large that its repetitions must back off. */
    bool (*send)(struct node *node, struct question *question);
    void (*receive_reply)(struct node *node, struct question *question,
                          const struct wire_read_index_reply *reply);
    bool (*serve_confirmed)(struct node *node, struct question *question);

    /* Ends a question, in any state, that no longer needs the leader. */
    bool (*end_early)(struct node *node, struct question *question);
    bool (*is_overdue)(struct node *node, struct question *question);
    /* Whether the question continues although all others fail with that outcome. */
    bool (*survives)(const struct node *node, const struct question *question, enum outcome outcome);
    void (*fail)(struct node *node, struct question *question, struct question_failure *failure);
};

struct questions {
    CHAIN(, question) all; /* In their order of arrival. */
    struct map sent;       /* Those that are SENT, by number. */
    uint64_t last_number;
    uint64_t replied_ms; /* When the leader last confirmed a question of this node. */
    bool holds_back;     /* Other work waits for some questions to end. */
};

/* Questions are numbered from last_number + 1. */
void questions_open(struct node *node, uint64_t last_number);
/* Returns a number that no question has, for any other frame that the leader responds to. */
uint64_t questions_take_number(struct node *node);
void questions_free(struct node *node);
/* Opens read rounds, or sends frames. Call it before the Raft output is taken. */
void questions_send(struct node *node);
/* Serves or queues every question that is ready. Call it after applying entries. */
void questions_serve(struct node *node);
/* Starts this node's questions again and drops those of followers, because the leader has changed. */
void questions_restart(struct node *node);
/* Rejects the calls that have waited too long, or all calls. Returns true if one of them was a hold stream
 * whose command has run. The node's session may then hold a grant that no stream will release. */
bool questions_fail(struct node *node, enum outcome outcome, const char *detail, bool all);
uint64_t questions_next_ms(const struct node *node);
void questions_receive_reply(struct node *node, const struct wire_read_index_reply *reply);

/* --- for the kinds --- */

/* Returns the kind's zeroed struct. `call` may be NULL. */
void *question_add(struct node *node, const struct question_kind *kind, struct call *call);
void question_end(struct node *node, struct question *question);
/* Returns the SENT question of that kind and number, or NULL. */
void *question_find(const struct node *node, const struct question_kind *kind, uint64_t number);
void question_confirm(struct node *node, struct question *question, uint64_t index);
/* Queues the question with a new number, so that a late reply about other leases or times is ignored. */
void question_restart(struct node *node, struct question *question);
void question_repeat_round(struct node *node, struct question *question);
uint64_t question_deadline_ms(const struct node *node, const struct question *question);
/* Returns the leader's response to the question's call, or NULL if it is invalid. */
struct answer *question_decode_response(struct question *question, const struct wire_answer *wire);
/* Begins a read of the local state, in node->arena. */
void question_begin_read(struct node *node, struct apply *apply);

#endif
