#include "coordd/node/request/access/audit.h"

#include "base/blake2b.h"
#include "base/hash.h"
#include "coord/access/access.h"
#include "coord/codec/record_field.h"
#include "coord/event.h"
#include "coord/level.h"
#include "coord/journal/journal.h"
#include "coord/lease/lease.h"
#include "coord/primitive/znode/znode_request.h"
#include "coord/txn/txn.h"
#include "coordd/process/log.h"

#define ACTION_MESSAGE "audited operation performed"

enum {
    PAIRS_MAX = 24,
    LINES_PER_SECOND = 50,    /* Limits the audited operations that need neither `manage` nor `operate`. */
    REFUSALS_PER_CLIENT = 10, /* One client's share of the AUDIT_REFUSALS_MAX lines per minute. */
    REFUSAL_TEXT_MAX = 1000,
    MINUTE_MS = 60000
};

struct line {
    struct log_pair pairs[PAIRS_MAX]; /* The first element is unused; see log_pairs. */
    unsigned count;
    struct arena *arena;
};

/* A result may repeat field names of the arguments. Only the first value of each key is logged. */
static void add(struct line *line, const char *key, const char *value)
{
    for (unsigned i = 1; i < line->count; i++)
        if (strcmp(line->pairs[i].key, key) == 0) return;
    if (line->count < PAIRS_MAX) line->pairs[line->count++] = (struct log_pair){key, value};
}

static void add_text(struct line *line, const char *key, struct slice text)
{
    if (text.size) add(line, key, (const char *)arena_printf(line->arena, "%.*s", SLICE_ARGS(text)).data);
}

/* Adds the string and number fields of a record, except for those that are empty, zero, hidden or secret. */
static void add_fields(struct line *line, const struct record *record, const void *data)
{
    for (size_t i = 0; record && data && i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        const char *field_data = (const char *)data + field->offset;
        struct slice text;
        uint64_t number;
        if (field->flags & (FIELD_HIDDEN | FIELD_SECRET)) continue;
        if (field->type == FIELD_TEXT || field->type == FIELD_NAME || field->type == FIELD_BYTES) {
            memcpy(&text, field_data, sizeof text);
            add_text(line, field->name, text);
        } else if (field->type == FIELD_UINT || field->type == FIELD_LEASE) {
            memcpy(&number, field_data, sizeof number);
            if (!number) continue;
            add(line, field->name,
                field->type == FIELD_UINT
                    ? log_number(number)
                    : (const char *)arena_printf(line->arena, "L%llx", (unsigned long long)number).data);
        }
    }
}

/* The other fields of an ordinary write hold the application's data. */
static void add_brief_form(struct line *line, const struct operation_item *item)
{
    add_text(line, "path", journal_object(line->arena, item->operation, item->args));
    add_text(line, "arguments",
             journal_brief_arguments(line->arena, LEVEL_NEWEST, item->operation, item->args));
}

/* --- actions --- */

static bool rate_limit_allows(struct audit *audit)
{
    bool allowed = audit->lines++ < LINES_PER_SECOND;
    audit->suppressed_lines += !allowed;
    return allowed;
}

static struct list list_of(const struct record *record, const void *data, const char *name)
{
    const struct field *field = record_field(record, slice_text(name));
    return field ? list_at(field, data) : (struct list){0};
}

static void log_action(struct audit *audit, struct call *call, const struct operation_item *item,
                       const struct operation_result *result);

/* Logs each operation of the branch that the transaction ran, with its result. */
static void log_txn_actions(struct audit *audit, struct call *call, const struct operation_item *txn,
                            const struct record *shape, const void *result)
{
    bool succeeded = bool_at(record_field(shape, SLICE("succeeded")), result);
    struct list branch = list_of(txn->operation->args, txn->args, succeeded ? "then" : "else");
    struct list results = list_of(shape, result, "results");
    const struct operation_item *items = branch.items;
    const struct operation_result *each = results.items;
    for (size_t i = 0; i < branch.count && i < results.count; i++)
        log_action(audit, call, &items[i], &each[i]);
}

static void log_action(struct audit *audit, struct call *call, const struct operation_item *item,
                       const struct operation_result *result)
{
    struct line line = {.count = 1, .arena = &call->arena};
    bool is_audited = operation_has_audited(item->operation, item->args);
    if (item->operation == operation_txn) {
        if (is_audited || call->work.caller->reason.size)
            log_txn_actions(audit, call, item, result->shape, result->data);
        return;
    }
    bool has_reason = journal_reason_applies(call->work.caller, item->operation);
    if (!is_audited && !has_reason) return;
    bool privileged = operation_is_privileged(item->operation, item->args, result->detail);
    if (!privileged && !rate_limit_allows(audit)) return;
    add(&line, "operation", item->operation->name);
    add_text(&line, "by", call->work.by);
    add_text(&line, "client", call->work.caller->address);
    add_text(&line, "request", call->work.caller->request);
    add_text(&line, "reason", call->work.caller->reason);
    if (audit->suppressed_lines) add(&line, "unsaid_before", log_number(audit->suppressed_lines));
    audit->suppressed_lines = 0;
    if (privileged)
        add_text(&line, "arguments",
                 journal_arguments(line.arena, LEVEL_NEWEST, item->operation, item->args));
    else if (has_reason)
        add_brief_form(&line, item);
    if (is_audited) {
        add_fields(&line, item->operation->args, item->args);
        add_fields(&line, result->shape, result->data);
    }
    if (item->operation->flags & OPERATION_AUDITED) add_text(&line, "detail", result->detail);
    log_pairs(LOG_INFO, ACTION_MESSAGE, line.pairs, line.count);
}

/* No client is left to receive these errors. Many leases can expire in one entry, so it gets one line. */
static void warn_of_failed_actions(const struct event *events, struct arena *arena)
{
    const struct event *first = NULL;
    uint64_t count = 0;
    for (const struct event *event = events; event; event = event->link.next) {
        if (event->primitive != &lease_primitive || event->kind->code != LEASE_ON_EXPIRE) continue;
        if (((const struct lease_done *)event->data)->refused.size && !count++) first = event;
    }
    if (!first) return;
    const struct lease_done *done = first->data;
    struct line line = {.count = 1, .arena = arena};
    add_text(&line, "path", first->path);
    add_text(&line, "owner", done->owner);
    add_text(&line, "error", done->refused);
    add(&line, "leases", log_number(count));
    log_pairs(LOG_WARN, "the on_expire operations of an expired lease failed", line.pairs, line.count);
}

void audit_on_expire(const struct command *command, const struct event *events, struct arena *arena)
{
    if (command->operation != operation_lease_expire && command->operation != operation_deferred) return;
    warn_of_failed_actions(events, arena);
    for (const struct event *event = events; event; event = event->link.next) {
        const struct journal_entry *entry = event->data;
        if (event->primitive != &journal_primitive || entry->kind != JOURNAL_ACTION) continue;
        struct line line = {.count = 1, .arena = arena};
        add_text(&line, "operation", entry->operation);
        add_text(&line, "by", entry->by);
        add_text(&line, "reason", entry->reason);
        add_text(&line, "path", entry->path);
        add_text(&line, "arguments", entry->arguments);
        add_text(&line, "detail", entry->detail);
        add(&line, "on_expire_revision", log_number(entry->revision));
        log_pairs(LOG_INFO, ACTION_MESSAGE, line.pairs, line.count);
    }
}

/* --- denied requests --- */

static struct slice identity_of(const struct audit *audit, struct call *call)
{
    struct apply apply;
    if (!call->work.caller || !audit->rows || !*audit->rows) return (struct slice){0};
    apply_begin(&apply, *audit->rows, &call->arena, 0, 0, 0);
    apply.caller = call->work.caller;
    const struct identity *identity = access_identity(&apply);
    return identity->unknown ? (struct slice){0} : identity->name;
}

/* Each pair of identity and address has a quota, so that one noisy client does not hide the others. */
static bool take_client_quota(struct audit *audit, struct slice identity, struct slice address)
{
    uint64_t client = hash_bytes(blake2b_number(identity), address);
    size_t logged = 0;
    for (size_t i = 0; i < audit->refusal_count; i++) logged += audit->refused_clients[i] == client;
    if (logged >= REFUSALS_PER_CLIENT) return false;
    audit->refused_clients[audit->refusal_count++] = client;
    return true;
}

static struct slice shortened(struct slice text)
{
    if (text.size <= REFUSAL_TEXT_MAX) return text;
    return slice_of(text.data, REFUSAL_TEXT_MAX);
}

static bool log_refusal(struct audit *audit, struct call *call, const struct operation_result *denial)
{
    if (audit->refusal_count == AUDIT_REFUSALS_MAX) return false;
    struct slice identity = identity_of(audit, call);
    if (!take_client_quota(audit, identity, call->request.address)) return false;
    struct line line = {.count = 1, .arena = &call->arena};
    add(&line, "status", log_number((uint64_t)outcome_facts(denial->outcome)->status));
    add(&line, "operation", denial->operation->name);
    add_text(&line, "by", identity);
    add_text(&line, "client", call->request.address);
    if (call->work.caller) add_text(&line, "request", call->work.caller->request);
    add_text(&line, "path", shortened(call->request.path));
    add_text(&line, "detail", shortened(denial->detail));
    log_pairs(LOG_INFO, "access denied", line.pairs, line.count);
    return true;
}

/* The one-minute window begins with its first denied request. */
static void note_refusal(struct audit *audit, struct call *call, const struct operation_result *denial,
                         uint64_t now_ms)
{
    if (!audit->refusal_count) audit->minute_ms = now_ms;
    if (!log_refusal(audit, call, denial)) audit->suppressed_refusals++;
}

static const struct znode_request *first_denied(struct list requests, struct list replies)
{
    for (size_t i = 0; i < requests.count && i < replies.count; i++) {
        const struct znode_request *request = (const struct znode_request *)requests.items + i;
        const struct znode_reply *reply = (const struct znode_reply *)replies.items + i;
        if (reply->error == ZNODE_NO_AUTH) return request;
        const struct znode_request *part = first_denied(request->parts, reply->parts);
        if (part) return part;
    }
    return NULL;
}

/* A ZooKeeper client's call succeeds even if its requests are denied. It has an address only under access control. */
static void note_znode_refusal(struct audit *audit, struct call *call, uint64_t now_ms)
{
    if (call->response.shape != &znode_result_record || !call->response.result || !call->request.address.size)
        return;
    const struct znode_call *args = call->work.args;
    const struct znode_result *result = call->response.result;
    const struct znode_request *denied = first_denied(args->requests, result->replies);
    if (!denied) return;
    struct operation_result denial = {
        .operation = call->work.operation,
        .outcome = OUTCOME_FORBIDDEN,
        .detail = access_path(&call->arena, "a policy or an ACL denies access to " ZNODE_PREFIX,
                              shortened(denied->path))};
    note_refusal(audit, call, &denial, now_ms);
}

static void end_minute(struct audit *audit)
{
    if (audit->suppressed_refusals)
        LOG(INFO, "access denied: further requests were not logged",
            {"count", log_number(audit->suppressed_refusals)});
    audit->refusal_count = audit->suppressed_refusals = 0;
}

void audit_calls(struct audit *audit, struct call_chain calls, uint64_t now_ms)
{
    if (now_ms >= audit->second_ms + 1000) {
        audit->second_ms = now_ms;
        audit->lines = 0;
    }
    if (now_ms >= audit->minute_ms + MINUTE_MS) end_minute(audit);
    CHAIN_EACH (call, &calls, link) {
        struct operation_result result = {call->work.operation, call->response.outcome, call->response.shape,
                                          call->response.result, call->response.detail};
        const struct operation_result *denial = txn_find_denial(&result);
        if (denial) note_refusal(audit, call, denial, now_ms);
        note_znode_refusal(audit, call, now_ms);
        if (call->work.by.size && !call->response.replayed &&
            outcome_facts(call->response.outcome)->status < 300)
            log_action(audit, call, &(struct operation_item){call->work.operation, call->work.args}, &result);
    }
}
