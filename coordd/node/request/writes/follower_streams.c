/* See follower_streams.h. */
#include "coordd/node/request/writes/follower_streams.h"

#include "coord/coord.h"
#include "coord/lease/lease.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/space.h"
#include "coordd/node/propose.h"
#include "coordd/node/request/session.h"
#include "coordd/node/request/writes/refusal.h"

static struct follower_stream *stream_of(struct node *node, uint64_t from)
{
    struct follower_streams *streams = &node->request.follower_streams;
    for (size_t i = 0; i < streams->count; i++)
        if (streams->slots[i].node == from) return &streams->slots[i];
    if (!node_member(node, from)) return NULL;
    /* The table is full, so one stream belongs to a former member. */
    if (streams->count == RAFT_MEMBERS_MAX) {
        size_t gone = 0;
        while (node_member(node, streams->slots[gone].node)) gone++;
        streams->slots[gone] = streams->slots[--streams->count];
    }
    struct follower_stream *stream = &streams->slots[streams->count++];
    *stream = (struct follower_stream){.node = from};
    return stream;
}

static void expect(struct node *node, const struct follower_stream *stream)
{
    struct wire_expect expect = {node->leader.term, stream->session, stream->next};
    node_send(node, stream->node, WIRE_EXPECT, &expect);
}

/* A process repeats its session request if the entry that opens the session is slow to reach it. The
 * repetition must not open a second session, because that would end the first one, which may already hold
 * grants. */
void follower_streams_open_session(struct node *node, uint64_t from, const struct wire_session *session)
{
    struct follower_stream *stream = node->leader.term ? stream_of(node, from) : NULL;
    if (!stream || !session_follows(session->nonce, lease_session_of(node->rows, from))) return;
    /* An entry that opens a session is in flight. */
    if (stream->opens_at > node->apply.index) return;
    struct lease_session_args args = {from, session->nonce, SESSION_TTL_MS};
    stream->opens_at = node_propose(node, operation_lease_session, &args, 0, 0);
}

static bool propose_for(struct node *node, const struct follower_stream *stream,
                        const struct wire_proposal *item)
{
    const struct operation *operation = operation_by_code(item->code);
    if (!operation || operation->kind != OPERATION_COMMAND) return false;
    void *args = arena_alloc(&node->turn, operation->args->size);
    bool too_large = item->args.size > LARGE_COMMAND_ARGS_MAX;
    if (!too_large && !record_decode(operation->args, args, item->args, &node->turn)) return false;
    too_large = too_large || item->args.size > command_args_max(operation, args);
    /* A follower rejects an oversized command itself, but a faulty one must not put it into the log. */
    const char *shortage;
    enum outcome outcome =
        too_large ? OUTCOME_STORAGE_FULL : refusal_of_leader(node, operation, args, &shortage);
    if (outcome != OUTCOME_OK) {
        struct wire_refuse refuse = {stream->session, item->number, outcome, node->leader.term};
        node_send(node, stream->node, WIRE_REFUSE, &refuse);
        return true;
    }
    if (!space_admits(node, operation, args)) return false;
    return node_propose(node, operation, args, stream->session, item->number) != 0;
}

void follower_streams_receive(struct node *node, uint64_t from, const struct wire_propose *propose)
{
    if (!node->leader.term || propose->term != node->leader.term) return;
    struct follower_stream *stream = stream_of(node, from);
    bool current = lease_session_of(node->rows, from) == propose->session;
    if (!stream || !current || propose->session < stream->session) return;
    if (propose->session > stream->session) {
        stream->session = propose->session;
        stream->next = 1;
    }
    uint64_t last = propose->first + propose->proposals.count;
    if (propose->first > stream->next) {
        expect(node, stream);
        return;
    }
    const struct wire_proposal *items = propose->proposals.items;
    while (stream->next < last && propose_for(node, stream, &items[stream->next - propose->first]))
        stream->next++;
}

/* Commands that were sent before this node became the leader were dropped, so it requests them again. */
void follower_streams_start_leading(struct node *node)
{
    struct wire_expect expect = {.term = node->leader.term, .next = 1};
    node->request.follower_streams.count = 0;
    node_broadcast(node, WIRE_EXPECT, &expect);
}
