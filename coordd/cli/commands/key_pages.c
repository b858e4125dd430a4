#include "coordd/cli/commands/key_pages.h"

#include "base/base64.h"
#include "coord/codec/number_text.h"
#include "coord/codec/record.h"
#include "coord/codec/time_text.h"

#include <jansson.h>

static bool send_with(struct client *client, struct request request, const char *name, const char *value,
                      struct response *response)
{
    struct buffer target = {0};
    buffer_add_text(&target, request.target);
    target_parameter(&target, name);
    target_add(&target, "%s", value);
    request.target = target_text(&target);
    bool done = client_send(client, &request, response);
    buffer_free(&target);
    return done;
}

static bool send_time(struct client *client, const struct request *request, const char *at,
                      struct response *response)
{
    uint64_t time_ms;
    bool done = send_with(client, *request, "at_time", at, response);
    if (response->status == 400 && !time_from_text(slice_text(at), &time_ms))
        snprintf(response->reason, sizeof response->reason, "--at " FIELD_TIME_WANTED ", or a revision");
    return done;
}

static bool is_outside_history(const struct response *response)
{
    return response->status == 410 || strcmp(response_string(response, "code"), "revision_ahead") == 0;
}

/* A large number is a Unix time only if the history has no such revision. */
bool key_send_at(const struct cli_args *args, struct client *client, const struct request *request,
                 struct response *response)
{
    enum { UNIX_TIME_MIN = 1000000000 };
    const char *at = cli_option(args, "at");
    uint64_t number;
    if (!at) return client_send(client, request, response);
    if (!number_from_text(slice_text(at), &number)) return send_time(client, request, at, response);
    if (send_with(client, *request, "at", at, response)) return true;
    if (number < UNIX_TIME_MIN || !is_outside_history(response)) return false;
    struct response as_time = {0};
    bool done = send_with(client, *request, "at_time", at, &as_time);
    bool was_revision = as_time.status == 409 || (response->status == 410 && is_outside_history(&as_time));
    response_free(was_revision ? &as_time : response);
    if (!was_revision) *response = as_time;
    return done;
}

static struct buffer list_target(const struct key_pages *pages)
{
    struct buffer target = {0};
    const char *prefix = pages->args->operands[0];
    target_add(&target, "/v1/kv?prefix=%s", prefix ? prefix : "");
    return target;
}

bool key_pages_open(struct key_pages *pages)
{
    struct buffer target = list_target(pages);
    buffer_add_text(&target, "&keys_only=true&limit=1");
    cli_parameters(pages->args, &target);
    bool done = key_send_at(pages->args, pages->client, &(struct request){.target = target_text(&target)},
                            &pages->response);
    pages->revision = response_number(&pages->response, "revision");
    buffer_free(&target);
    return done;
}

void key_add_cursor(struct buffer *target, const json_t *cursor)
{
    struct buffer bytes = {0};
    const char *encoded = json_string_value(json_object_get(cursor, "base64"));
    if (encoded)
        base64_decode(slice_text(encoded), &bytes);
    else
        buffer_add(&bytes, json_string_value(cursor), json_string_length(cursor));
    target_parameter(target, "cursor");
    target_add_bytes(target, buffer_slice(&bytes));
    buffer_free(&bytes);
}

json_t *key_pages_next(struct key_pages *pages)
{
    const json_t *cursor = pages->started ? json_object_get(pages->response.json, "cursor") : NULL;
    pages->complete = pages->started && !json_is_string(cursor) && !json_is_object(cursor);
    if (pages->complete) return NULL;
    pages->started = true;
    struct buffer target = list_target(pages);
    buffer_printf(&target, "&limit=1000&at=%llu%s", (unsigned long long)pages->revision,
                  pages->keys_only ? "&keys_only=true" : "");
    if (cursor) key_add_cursor(&target, cursor);
    bool done =
        client_send(pages->client, &(struct request){.target = target_text(&target)}, &pages->response);
    buffer_free(&target);
    return done ? json_object_get(pages->response.json, "keys") : NULL;
}
