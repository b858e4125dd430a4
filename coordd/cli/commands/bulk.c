/* See bulk.h. A cursor covers only the tasks that existed at the first request, so producers cannot prolong it. */
#include "coordd/cli/commands/bulk.h"

#include "base/json_read.h"
#include "coord/codec/number_text.h"

#include <jansson.h>
#include <unistd.h>

struct bulk {
    const struct cli_args *args;
    const struct operation *operation;
    struct request request;
    struct buffer target, body; /* of the first request, without its `cursor` and `limit` */
    struct buffer next_target;
    bool limited;
    uint64_t limit; /* A limit that is not a plain number is 0, and so allows only the first request. */
    json_t *totals;
    uint64_t processed; /* the sum of all counts */
    bool shows_progress;
};

bool bulk_is_operation(const struct operation *operation)
{
    return operation->kind == OPERATION_COMMAND && operation->result &&
           record_field(operation->result, SLICE("more"));
}

/* --- the next request --- */

/* Returns true if each request has its own value of this argument. */
static bool take_argument(struct bulk *bulk, struct slice name, struct slice value)
{
    if (!slice_is(name, "limit")) return slice_is(name, "cursor");
    bulk->limited = !slice_is(value, "null");
    if (!number_from_text(value, &bulk->limit)) bulk->limit = 0;
    return true;
}

static void copy_form(struct bulk *bulk, struct slice form, struct buffer *out, char separator)
{
    while (form.size) {
        struct slice pair = slice_take_until(&form, '&'), value = pair, name = slice_take_until(&value, '=');
        if (take_argument(bulk, name, value)) continue;
        if (out->size) buffer_add_byte(out, (uint8_t)separator);
        buffer_add_slice(out, pair);
        separator = '&';
    }
}

static void copy_object(struct bulk *bulk, struct slice object, struct arena *arena)
{
    buffer_add_byte(&bulk->body, '{');
    for (struct slice rest = json_inside(object), name, value; json_next(&rest, &name, &value);) {
        struct slice text = value.data[0] == '"' ? json_unquote(value, arena) : value;
        if (take_argument(bulk, json_unquote(name, arena), text)) continue;
        buffer_printf(&bulk->body, "%s%.*s:%.*s", bulk->body.size > 1 ? "," : "", SLICE_ARGS(name),
                      SLICE_ARGS(value));
    }
    buffer_add_byte(&bulk->body, '}');
}

/* The arguments can be in the query, and in a body that is a form or JSON. */
static void copy_request(struct bulk *bulk)
{
    struct arena arena = {0};
    struct json_fault fault;
    struct slice query = slice_text(bulk->request.target), body = utf8_skip_bom(bulk->request.body);
    buffer_add_slice(&bulk->target, slice_take_until(&query, '?'));
    copy_form(bulk, query, &bulk->target, '?');
    if (body.size && json_check(body, &arena, &fault) && json_trim(body).data[0] == '{')
        copy_object(bulk, json_trim(body), &arena);
    else
        copy_form(bulk, body, &bulk->body, '&');
    arena_free(&arena);
}

/* Returns false if no request follows. Without a cursor, `limit` is the size of one atomic request. */
static bool prepare_next(struct bulk *bulk, const struct response *response)
{
    const char *cursor = response_string(response, "cursor");
    struct buffer *target = &bulk->next_target;
    if (!json_is_true(json_object_get(response->json, "more"))) return false;
    if (bulk->limited && (!*cursor || bulk->processed >= bulk->limit)) {
        cli_message(bulk->args, "stopped at the limit; to continue, repeat the command%s%s",
                    *cursor ? " with cursor=" : "", cursor);
        return false;
    }
    target->size = 0;
    buffer_add_slice(target, buffer_slice(&bulk->target));
    if (*cursor) {
        target_parameter(target, "cursor");
        target_add(target, "%s", cursor);
    }
    if (bulk->limited) {
        target_parameter(target, "limit");
        buffer_printf(target, "%llu", (unsigned long long)(bulk->limit - bulk->processed));
    }
    bulk->request.target = target_text(target);
    bulk->request.body = buffer_slice(&bulk->body);
    return true;
}

/* --- the totals --- */

/* Counts add up, lists are joined, and the longest wait applies. Every other field has its latest value. */
static void add_response(struct bulk *bulk, const struct response *response)
{
    const struct record *result = bulk->operation->result;
    json_t *before = json_copy(bulk->totals);
    json_object_update(bulk->totals, response->json);
    for (const struct field *field = result->fields; field < result->fields + result->field_count; field++) {
        uint64_t old = (uint64_t)json_integer_value(json_object_get(before, field->name));
        uint64_t new = response_number(response, field->name);
        json_t *items = json_object_get(before, field->name),
               *more = json_object_get(response->json, field->name);
        if (items != more && json_array_extend(items, more) == 0)
            json_object_set(bulk->totals, field->name, items);
        bool is_count = field->type == FIELD_UINT;
        if (is_count) bulk->processed += new;
        if (old && (is_count || field->type == FIELD_REMAINING))
            json_object_set_new(bulk->totals, field->name,
                                json_integer((json_int_t)(is_count ? old + new : larger(old, new))));
    }
    json_decref(before);
}

/* Builds a string such as "purged 2000, kept 0". */
static const char *describe_totals(const struct bulk *bulk, struct buffer *text)
{
    const struct record *result = bulk->operation->result;
    for (const struct field *field = result->fields; field < result->fields + result->field_count; field++) {
        const json_t *count = json_object_get(bulk->totals, field->name);
        if (field->type == FIELD_UINT && json_is_integer(count))
            buffer_printf(text, "%s%s %lld", text->size ? ", " : "", field->name,
                          (long long)json_integer_value(count));
    }
    if (!text->size) buffer_add_text(text, "in progress");
    return target_text(text);
}

static void replace_with_totals(const struct bulk *bulk, struct response *response)
{
    char *text = json_dumps(bulk->totals, JSON_COMPACT);
    response->body.size = 0;
    buffer_printf(&response->body, "%s\n", text);
    target_text(&response->body);
    json_object_update(response->json, bulk->totals);
    free(text);
}

/* Sends the request after a response with `more`. */
static bool send_next(struct bulk *bulk, struct client *client, struct response *response)
{
    struct buffer text = {0};
    const char *totals = describe_totals(bulk, &text);
    if (bulk->shows_progress) fprintf(stderr, "%s ", totals);
    bool sent = client_send(client, &bulk->request, response);
    if (bulk->shows_progress) fputs("\r\033[K", stderr);
    if (!sent)
        cli_message(bulk->args, "the operation is incomplete (%s); repeat the command to finish it", totals);
    buffer_free(&text);
    return sent;
}

bool bulk_send(const struct cli_args *args, struct client *client, const struct operation *operation,
               const struct request *first, struct response *response)
{
    struct bulk bulk = {.args = args,
                        .operation = operation,
                        .request = *first,
                        .totals = json_object(),
                        .shows_progress = isatty(STDERR_FILENO)};
    copy_request(&bulk);
    bool sent = client_send(client, first, response);
    while (sent) {
        add_response(&bulk, response);
        if (!prepare_next(&bulk, response)) break;
        sent = send_next(&bulk, client, response);
    }
    if (sent && bulk.next_target.size) replace_with_totals(&bulk, response);
    json_decref(bulk.totals);
    buffer_free(&bulk.target);
    buffer_free(&bulk.body);
    buffer_free(&bulk.next_target);
    return sent;
}
