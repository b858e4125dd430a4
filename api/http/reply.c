#include "api/http/reply.h"

#include "api/call/empty_body.h"
#include "api/call/result.h"
#include "api/http/plain.h"
#include "coord/access/access.h"
#include "coord/codec/record_field.h"
#include "coord/object/object.h"
#include "coord/codec/time_text.h"

/* --- which form --- */

static struct slice take_until(struct slice *from, char end)
{
    return text_trim(slice_take_until(from, end));
}

/* "q=0.5" among the parameters, in thousandths. */
static unsigned quality(struct slice parameters)
{
    while (parameters.size) {
        struct slice parameter = take_until(&parameters, ';');
        if (parameter.size < 2 || (parameter.data[0] | 0x20) != 'q' || parameter.data[1] != '=') continue;
        if (parameter.size > 2 && parameter.data[2] == '1') return 1000;
        unsigned value = 0, digit = 100;
        for (size_t i = 4; i < parameter.size && digit; i++, digit /= 10)
            if (parameter.data[i] >= '0' && parameter.data[i] <= '9')
                value += (unsigned)(parameter.data[i] - '0') * digit;
        return value;
    }
    return 1000;
}

static enum reply_form stream_reply_form(struct slice accept)
{
    if (!accept.size) return REPLY_SSE;
    unsigned lines = 0, events = 0;
    while (accept.size) {
        struct slice parameters = take_until(&accept, ','), type = take_until(&parameters, ';');
        unsigned q = quality(parameters);
        bool json = text_is(type, "application/x-ndjson") || text_is(type, "application/ndjson") ||
                    text_is(type, "application/jsonl");
        bool any = text_is(type, "*/*") || text_is(type, "text/*") || text_is(type, "text/event-stream");
        unsigned *place = json ? &lines : any ? &events : NULL;
        if (place && q > *place) *place = q;
    }
    return lines > events ? REPLY_NDJSON : events ? REPLY_SSE : lines ? REPLY_NDJSON : REPLY_NOT_ACCEPTABLE;
}

enum reply_form reply_form(struct slice accept, const struct operation *operation)
{
    if (operation->kind == OPERATION_STREAM) return stream_reply_form(accept);
    bool raw = (operation->flags & OPERATION_RAW) && operation->kind == OPERATION_QUERY;
    if (raw && operation->type) return REPLY_RAW; /* made for one reader, who has no use for an envelope */
    if (text_is(accept, "application/json")) return REPLY_JSON;
    if (!accept.size || text_is(accept, "*/*")) return raw ? REPLY_RAW : REPLY_JSON;
    unsigned json = 0, plain = 0, any = 0;
    while (accept.size) {
        struct slice parameters = take_until(&accept, ','), type = take_until(&parameters, ';');
        unsigned q = quality(parameters);
        unsigned *place = text_is(type, "text/plain")                                           ? &plain
                          : text_is(type, "*/*")                                                ? &any
                          : text_is(type, "application/json") || text_is(type, "application/*") ? &json
                                                                                                : NULL;
        if (place && q > *place) *place = q;
    }
    if (raw) return json > any ? REPLY_JSON : REPLY_RAW; /* its type is whatever the client put there */
    bool plainly = plain && plain_exists(operation) && (json ? plain > json : plain >= any);
    return plainly ? REPLY_PLAIN : json || any ? REPLY_JSON : REPLY_NOT_ACCEPTABLE;
}

/* --- replies --- */

static void write_success(const struct call *call, enum reply_form form, struct reply *reply,
                          struct buffer *body)
{
    if (reply->status == 204 || reply->status == 304) return;
    if (call_is_truncated(call)) form = REPLY_JSON; /* The other forms cannot show what is missing. */
    reply->type = form == REPLY_PLAIN ? "text/plain; charset=utf-8"
                  : form == REPLY_RAW ? operation_raw_type(call->request.operation)
                                      : "application/json";
    if (form == REPLY_RAW && call->response.shape) {
        const struct field *field = record_field(call->response.shape, SLICE("value"));
        buffer_add_slice(body, slice_at(field, call->response.result));
        return;
    }
    if (form == REPLY_PLAIN && call->response.shape &&
        call->response.shape == call->request.operation->result) {
        plain_write(call->request.operation, call->response.result, body);
        return;
    }
    call_result_json(call, body);
}

/* A header takes no other bytes. */
static bool is_printable(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] >= 0x7f) return false;
    return text.size > 0;
}

static void set_id(const struct field *field, const void *data, struct reply *reply)
{
    struct slice id = slice_at(field, data);
    if (is_printable(id)) reply->id = id;
}

/* Of the first of several: what a shell that takes one at a time needs. */
static void set_first_headers(const struct route *route, const struct call *call, struct reply *reply)
{
    struct list list = list_at(route->listed, call->response.result);
    if (!list.count) return;
    const struct field *expires = record_field(route->listed->record, SLICE("expires_in_ms"));
    if (route->listed_id) set_id(route->listed_id, list.items, reply);
    if (!expires || route->expires_in_ms) return;
    reply->expires_in_ms = number_at(expires, list.items);
    reply->has_expires = reply->expires_in_ms != RECORD_UNKNOWN;
}

static void set_result_headers(const struct route *route, const struct call *call, struct reply *reply)
{
    if (call->response.shape != route->operation->result || !call->response.result) return;
    if (route->id) set_id(route->id, call->response.result, reply);
    if (route->listed) set_first_headers(route, call, reply);
    /* A name has no control characters; it may have spaces, and letters of any language. */
    if (route->cursor) reply->cursor = slice_at(route->cursor, call->response.result);
    bool succeeded = outcome_facts(call->response.outcome)->status < 400; /* See FIELD_OF_HOLDER. */
    if (route->token && succeeded) reply->token = number_at(route->token, call->response.result);
    if (route->lease && succeeded) reply->lease = number_at(route->lease, call->response.result);
    if (route->revision) reply->revision = number_at(route->revision, call->response.result);
    reply->has_revision |= route->revision != NULL;
    if (route->expires_in_ms) reply->expires_in_ms = number_at(route->expires_in_ms, call->response.result);
    if (route->version) reply->version = number_at(route->version, call->response.result);
    if (route->create_revision)
        reply->create_revision = number_at(route->create_revision, call->response.result);
    bool none = route->expires_in_ms && (route->expires_in_ms->flags & FIELD_NULL) && !reply->expires_in_ms;
    if (route->expires_in_ms) reply->has_expires = !none && reply->expires_in_ms != RECORD_UNKNOWN;
}

/* As its facts say, in whole seconds that are enough; else it is not known. */
static uint64_t retry_s(const struct problem *problem, int status)
{
    if (status != 429 && status != 503) return 0;
    if (problem->retry_s) return problem->retry_s;
    uint64_t ms = problem->shape ? record_number(problem->shape, problem->facts, "retry_after_ms") : 0;
    return ms ? (ms + 999) / 1000 : 1;
}

struct reply reply_to_problem(const struct problem *problem, struct buffer *body)
{
    int status = outcome_facts(problem->outcome)->status;
    problem_json(problem, body);
    return (struct reply){
        .status = status,
        .type = "application/problem+json",
        .retry_s = retry_s(problem, status),
        .close = problem->outcome == OUTCOME_SHUTTING_DOWN,
        .allow = problem->allow,
        .warning = problem->warning,
    };
}

/* Of the record that begins with a text, such as {"owner":"n1"}: was the same given as an argument? */
static bool names_who_asks(const struct call *call, const struct field *field)
{
    const struct field *who = field->type == FIELD_RECORD ? &field->record->fields[0] : NULL;
    const struct field *given =
        who ? record_field(call->request.operation->args, slice_text(who->name)) : NULL;
    if (!given || who->type != FIELD_TEXT || given->type != FIELD_TEXT) return false;
    const char *holder = pointer_at(field, call->response.result);
    if (!holder) return false;
    struct slice name = slice_at(who, holder);
    struct slice asked = slice_at(given, call->request.args);
    return name.size && slice_equal(name, asked);
}

/* Somebody has it who is called like who asks: nobody but the client knows whether that is itself. */
static struct slice detail_of(const struct call *call)
{
    const struct operation *operation = call->request.operation;
    bool held = outcome_facts(call->response.outcome)->status == 423 && call->response.result &&
                call->response.shape == operation->refusal;
    if (!held || call->response.detail.size || !record_field(operation->args, SLICE("on_conflict")))
        return call->response.detail;
    bool takes_over = record_number(operation->args, call->request.args, "on_conflict") == OBJECT_TAKEOVER;
    for (size_t i = 0; i < call->response.shape->field_count; i++)
        if (names_who_asks(call, &call->response.shape->fields[i]))
            return takes_over
                       ? SLICE("the holder has the same name, but a takeover is not possible if the grant "
                               "has a delay, has too few permits, or belongs to another identity")
                       : SLICE("the holder has the same name; if it is a crashed instance of this client, "
                               "retry with on_conflict=takeover");
    return call->response.detail;
}

struct reply reply_to_call(const struct route *route, const struct call *call, enum reply_form form,
                           struct buffer *body)
{
    struct reply reply = {.status = outcome_facts(call->response.outcome)->status};
    if (reply.status < 400) {
        write_success(call, form, &reply, body);
    } else {
        struct problem problem = call_problem(call);
        problem.detail = detail_of(call);
        reply = reply_to_problem(&problem, body);
    }
    reply.revision = call->response.revision;
    reply.has_revision = call->response.revision != 0;
    if (reply.status < 400) {
        set_result_headers(route, call, &reply);
        reply.tagged = route->tagged;
        reply.renewal = call->request.operation->kind == OPERATION_RENEWAL;
    }
    reply.warning = call_warning(call);
    if (call->request.caller) reply.request = call->request.caller->request;
    reply.replayed = call->response.replayed;
    reply.has_age = call->request.stale;
    reply.age_ms = call->response.age_ms;
    return reply;
}
