/* See poll_filter.h. */
#include "coordd/watch/poll_filter.h"

#include "base/blake2b.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_events.h"
#include "coord/primitive/queue/contract/queue_events.h"
#include "coord/primitive/queue/contract/task_group_fields.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coordd/watch/watch_internal.h"

/* --- lists --- */

static void encode_field(const struct record *record, const struct field *field, const void *data,
                         struct buffer *out)
{
    record_encode(&(struct record){record->name, record->size, field, 1}, data, out);
}

/* The encoding omits a field that has its default. Unlike in needs_is_default, a first choice such as state=alive is set. */
static bool is_set(const struct record *record, const struct field *field, const void *data)
{
    struct buffer encoded = {0};
    if (field) encode_field(record, field, data, &encoded);
    bool set = encoded.size > 0;
    buffer_free(&encoded);
    return set;
}

static bool has_cursor(const struct record *record, const void *data)
{
    return is_set(record, record_field(record, SLICE("cursor")), data);
}

bool poll_is_filtered(const struct call *call)
{
    const struct operation *operation = call->work.operation;
    const struct record *args = operation->args;
    if (!call->work.since_given || operation->watch || !operation->object || !strchr(operation->object, '*'))
        return false;
    if (!operation->page && operation->args != &group_shards_args_record) return false;
    if (has_cursor(args, call->work.args)) return false;
    for (const struct field *field = args->fields; field < args->fields + args->field_count; field++) {
        if ((field->flags & FIELD_REQUIRED) || !strcmp(field->name, "prefix") ||
            !strcmp(field->name, "limit"))
            continue;
        if (is_set(args, field, call->work.args)) return true;
    }
    return false;
}

uint64_t poll_digest(const struct call *call, const struct answer *answer)
{
    const struct operation *operation = call->work.operation;
    if (answer->outcome != OUTCOME_OK || answer->shape != operation->result ||
        has_cursor(answer->shape, answer->data))
        return 0;
    struct buffer encoded = {0};
    const struct field *field =
        operation->page ? operation_page_field(operation, 0) : operation_items(operation);
    for (size_t next = 1; field; field = operation_page_field(operation, next++))
        encode_field(answer->shape, field, answer->data, &encoded);
    uint64_t digest = blake2b_number(buffer_slice(&encoded)) | 1;
    buffer_free(&encoded);
    return digest;
}

/* --- the shards of one member --- */

/* The paths of events start with a slash. */
static struct slice member_path_of(struct arena *arena, struct slice group, struct slice member)
{
    return arena_printf(arena, "shards/%.*s/%.*s", SLICE_ARGS(group), SLICE_ARGS(member));
}

bool poll_member_scope(struct call *call, struct watch_scope *scope)
{
    const struct group_shards_args *args = call->work.args;
    if (call->work.operation->args != &group_shards_args_record || !args->member.size) return false;
    *scope = (struct watch_scope){.path = member_path_of(&call->arena, args->group, args->member)};
    return true;
}

void polls_shards_changed(struct watches *watches, struct arena *arena, const struct event *events)
{
    for (; events; events = events->link.next) {
        if (events->kind->kept != group_events[GROUP_SHARD_OWNED - 1].kept) continue;
        const struct group_shard_event *shard = events->data;
        const struct slice members[] = {shard->owner, shard->next, shard->owner_before, shard->next_before};
        for (size_t i = 0; i < sizeof members / sizeof *members; i++)
            if (members[i].size)
                polls_wake_path(watches, arena, member_path_of(arena, shard->group, members[i]));
    }
}

/* --- one task group --- */

bool poll_is_of_task_group(const struct call *call)
{
    return call->work.operation->args == &task_group_get_record;
}

void poll_add_queue_scope(struct call *call, struct watch_request *request)
{
    const struct task_group_args *args = call->work.args;
    watch_scope_add(request, &call->arena, "/queues/", args->queue, false);
}

void polls_task_groups_changed(struct watches *watches, struct arena *arena, const struct event *events)
{
    struct slice last_queue = {0}, last_group = {0}, id;
    for (; events; events = events->link.next) {
        if (events->kind->kept != queue_events[QUEUE_TASK_READY - 1].kept) continue;
        struct slice group = ((const struct task_event *)events->data)->group;
        if (!group.size) continue;
        struct slice queue = task_path_parse(events->path, &id);
        if (slice_equal(group, last_group) && slice_equal(queue, last_queue)) continue;
        polls_wake_path(watches, arena, task_group_path(arena, queue, group));
        last_queue = queue;
        last_group = group;
    }
}
