/* The common part of the questions that travel as WIRE_READ_INDEX: leases to renew, or whose TTLs to report. */
#ifndef COORDD_NODE_REQUEST_READS_QUESTION_LEASES_H
#define COORDD_NODE_REQUEST_READS_QUESTION_LEASES_H

#include "coordd/node/request/reads/question.h"

struct lease_question {
    struct question question;
    bool renews;
    size_t count; /* The length of each of the next four arrays. */
    uint64_t *leases;
    uint64_t *remaining_ms; /* The TTLs that the leader has reported. */
    struct slice *notes;    /* The heartbeat notes that go with the leases, or NULL. */
    bool *announced;        /* IN_ROUND: whether the round announces the lease (contacts.h). */
    uint64_t time_ms;       /* CONFIRMED: the leader's entry time, or 0. */
};

static inline struct lease_question *lease_question_of(struct question *question)
{
    return CONTAINER_OF(question, struct lease_question, question);
}

/* Replaces the leases (uint64_t), and discards their notes and TTLs. */
void lease_question_set(struct lease_question *request, struct list leases, bool renews);
void lease_question_set_notes(struct lease_question *request, const struct slice *notes);
void lease_question_set_ttls(struct lease_question *request, struct list remaining_ms);
/* Subtracts the time since the question was first sent from its TTLs. */
void lease_question_age(const struct node *node, struct lease_question *request);

/* These two are functions of a struct question_kind. */
bool lease_question_send(struct node *node, struct question *question);
void lease_question_receive(struct node *node, struct question *question,
                            const struct wire_read_index_reply *reply);
/* Like lease_question_receive, but also caches TTLs that were not renewed (known_ttls.h). */
void lease_question_receive_and_cache(struct node *node, struct question *question,
                                      const struct wire_read_index_reply *reply);

#endif
