/* See question_leases.h. */
#include "coordd/node/request/reads/question_leases.h"

#include "base/check.h"
#include "coordd/node/context.h"
#include "coordd/node/time/entry_time.h"

void lease_question_set(struct lease_question *request, struct list leases, bool renews)
{
    struct arena *arena = &request->question.arena;
    arena_reset(arena);
    request->renews = renews;
    request->count = leases.count;
    request->notes = NULL;
    request->leases = arena_alloc(arena, leases.count * sizeof *request->leases);
    request->remaining_ms = arena_alloc(arena, leases.count * sizeof *request->remaining_ms);
    if (leases.count) memcpy(request->leases, leases.items, leases.count * sizeof *request->leases);
}

void lease_question_set_notes(struct lease_question *request, const struct slice *notes)
{
    struct arena *arena = &request->question.arena;
    request->notes = arena_alloc(arena, request->count * sizeof *request->notes);
    for (size_t i = 0; i < request->count; i++) request->notes[i] = arena_copy(arena, notes[i]);
}

void lease_question_set_ttls(struct lease_question *request, struct list remaining_ms)
{
    CHECK(remaining_ms.count == request->count);
    if (request->count) memcpy(request->remaining_ms, remaining_ms.items, request->count * sizeof(uint64_t));
}

/* A live lease keeps at least 1 ms, because 0 would mean that its renewal failed. */
void lease_question_age(const struct node *node, struct lease_question *request)
{
    CHECK(request->question.state == QUESTION_CONFIRMED);
    uint64_t since_ms = node->saved_ms - request->question.first_sent_ms;
    for (size_t i = 0; i < request->count; i++) {
        uint64_t ttl_ms = request->remaining_ms[i];
        request->remaining_ms[i] = ttl_ms == 0 ? 0 : ttl_ms > since_ms + 1 ? ttl_ms - since_ms : 1;
    }
    request->question.first_sent_ms = node->saved_ms;
}

bool lease_question_send(struct node *node, struct question *question)
{
    const struct lease_question *request = lease_question_of(question);
    struct wire_read_index wire = {question->number,
                                   request->renews,
                                   {request->leases, request->count},
                                   {request->notes, request->notes ? request->count : 0}};
    node_send(node, node->status.leader, WIRE_READ_INDEX, &wire);
    return question->batch_bytes || request->count * sizeof *request->leases >= BATCH_BYTES_MIN;
}

void lease_question_receive(struct node *node, struct question *question,
                            const struct wire_read_index_reply *reply)
{
    struct lease_question *request = lease_question_of(question);
    if (reply->remaining_ms.count != request->count) return;
    question_confirm(node, question, reply->index);
    lease_question_set_ttls(request, reply->remaining_ms);
    request->time_ms = reply->time_ms;
    if (reply->time_ms) entry_time_limit(node, reply->time_ms + node->saved_ms - question->first_sent_ms);
}

void lease_question_receive_and_cache(struct node *node, struct question *question,
                                      const struct wire_read_index_reply *reply)
{
    const struct lease_question *request = lease_question_of(question);
    lease_question_receive(node, question, reply);
    if (question->state != QUESTION_CONFIRMED || request->renews) return;
    struct wire_ttls ttls = {node->request.session.id,
                             question->first_sent_ms,
                             reply->index,
                             {request->leases, request->count},
                             reply->remaining_ms};
    known_ttls_receive(node, &ttls);
}
