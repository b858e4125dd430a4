/* Every node records events about its disk and its leadership, and the leader also records membership
 * changes. An event that occurs while no leader is known is proposed once there is one. */
#include "coordd/node/request/access/journal_writer.h"

#include "coord/access/access.h"
#include "coordd/node/context.h"
#include "coordd/node/propose.h"
#include "coordd/node/request/writes/proposals.h"

/* The creation of a cluster records two events for each member within a second. */
enum { PERIOD_MS = 10000, EVENTS_PER_PERIOD = 40 };

static void propose_event(struct node *node, const struct journal_entry *entry)
{
    if (node->request.journal_writer.removing_self)
        node_propose(node, operation_journal_note, entry, 0, 0);
    else
        proposals_add_own(node, operation_journal_note, entry);
}

static void add(struct node *node, enum journal_kind kind, struct slice member, const char *reason,
                struct slice detail)
{
    struct journal_writer *writer = &node->request.journal_writer;
    struct journal_entry entry = {.kind = kind,
                                  .path =
                                      arena_printf(&node->turn, "/cluster/members/%.*s", SLICE_ARGS(member)),
                                  .reason = slice_text(reason),
                                  .detail = detail};
    if (node_is_below_floor(node)) return; /* The start of a new cluster is no event. */
    entry.time_ms = node_read_time_ms(node);
    if (node->now_ms >= writer->period_ms + PERIOD_MS) {
        writer->period_ms = node->now_ms;
        writer->count = 0;
    }
    /* The diagnosis needs the outcome of the last backup, and each of these events takes a request. */
    if (kind == JOURNAL_BACKUP || writer->count++ < EVENTS_PER_PERIOD) propose_event(node, &entry);
}

void journal_writer_add(struct node *node, enum journal_kind kind, const char *reason, struct slice detail)
{
    add(node, kind, slice_text(node->identity.name), reason, detail);
}

/* --- members --- */

static void record_member_change(struct node *node, const struct raft_member *before,
                                 const struct raft_member *now)
{
    static const char *const roles[] = {[RAFT_VOTER] = "votes",
                                        [RAFT_LEARNER] = "will vote once it has caught up",
                                        [RAFT_OBSERVER] = "observes"};
    const char *reason = !before                                      ? "added"
                         : before->membership != now->membership      ? "role"
                         : strcmp(before->address, now->address) != 0 ? "address"
                                                                      : NULL;
    if (reason)
        add(node, JOURNAL_MEMBER, slice_text(now->name), reason,
            arena_printf(&node->turn, "%016llx at %s %s", (unsigned long long)now->node, now->address,
                         roles[now->membership]));
}

static void record_removal(struct node *node, const struct raft_member *member)
{
    add(node, JOURNAL_MEMBER, slice_text(member->name), "removed",
        arena_printf(&node->turn, "%016llx at %s", (unsigned long long)member->node, member->address));
}

void journal_writer_self_removal(struct node *node, const struct raft_member *self, const struct call *call)
{
    node->request.journal_writer.removing_self = true;
    record_removal(node, self);
    if (call) journal_writer_action(node, call);
    node->request.journal_writer.removing_self = false;
}

void journal_writer_members(struct node *node, const struct raft_entry *entry)
{
    if (entry->kind != RAFT_CONFIG || !node->leader.term) return;
    const struct raft_config *before = raft_config_at(node->raft, entry->index - 1),
                             *now = raft_config_at(node->raft, entry->index);
    for (size_t i = 0; i < now->member_count; i++)
        record_member_change(node, raft_config_member(before, now->members[i].node), &now->members[i]);
    for (size_t i = 0; i < before->member_count; i++)
        if (!raft_config_member(now, before->members[i].node) &&
            before->members[i].node != node->identity.node)
            record_removal(node, &before->members[i]);
}

void journal_writer_action(struct node *node, const struct call *call)
{
    const struct operation *operation = call->work.operation;
    const struct field *named = record_field(operation->args, SLICE("name"));
    if (operation->may != MAY_OPERATE || !call->work.caller || !call->work.caller->request.size) return;
    struct journal_entry entry = {.kind = JOURNAL_ACTION,
                                  .path = slice_text(operation->on),
                                  .operation = slice_text(operation->name),
                                  .by = call->work.by,
                                  .address = call->work.caller->address,
                                  .reason = call->work.caller->reason,
                                  .request = call->work.caller->request,
                                  .time_ms = node_read_time_ms(node)};
    if (named) memcpy(&entry.detail, (const char *)call->work.args + named->offset, sizeof entry.detail);
    entry.arguments = journal_arguments(&node->turn, node_level(node), operation, call->work.args);
    propose_event(node, &entry);
}
