#include "coordd/cli/commands/task_body.h"

#include "base/failure.h"
#include "base/json_read.h"
#include "base/json.h"
#include "coord/primitive/queue/queue.h"

#include <stdio.h>

static bool add_payload(struct json *json, struct slice payload, bool is_json, char *error, size_t error_size)
{
    if (payload.size > QUEUE_PAYLOAD_MAX)
        return FAILURE(error, error_size, "is larger than the limit of %d bytes", QUEUE_PAYLOAD_MAX);
    if (is_json) {
        struct arena arena = {0};
        struct json_fault fault;
        payload = utf8_skip_bom(payload);
        bool valid = json_check(payload, &arena, &fault);
        arena_free(&arena);
        if (!valid)
            return FAILURE(error, error_size, "is not valid JSON: it %s at byte %zu", fault.what, fault.at);
        json_raw(json, payload);
        return true;
    }
    if (!utf8_valid(payload))
        return FAILURE(
            error, error_size,
            "is not UTF-8 text; save the file as UTF-8, or encode binary data, for example with base64");
    size_t start = json->out->size;
    json_text(json, payload);
    if (json->out->size - start <= QUEUE_PAYLOAD_MAX) return true;
    return FAILURE(error, error_size, "is larger than the limit of %d bytes as a JSON string",
                   QUEUE_PAYLOAD_MAX);
}

bool task_body_add(struct buffer *out, const struct cli_args *args, struct slice payload, size_t line)
{
    struct json json = {.out = out};
    char error[256];
    json_open(&json, '{');
    json_key(&json, "payload");
    if (!add_payload(&json, payload, cli_option(args, "json"), error, sizeof error)) {
        if (line)
            cli_message(args, "line %zu %s", line, error);
        else
            cli_message(args, "the payload %s", error);
        return false;
    }
    for (size_t i = 0; args->usage->options[i].name; i++) {
        const struct option *option = &args->usage->options[i];
        if (!args->values[i] || option->client_only) continue;
        json_string_field(&json, strcmp(option->name, "dedup-key") == 0 ? "key" : option->name,
                          args->values[i]);
    }
    json_close(&json, '}');
    return true;
}

bool task_body_send(struct client *client, const struct cli_args *args, struct slice body,
                    struct response *response)
{
    struct buffer target = {0}, fence = {0};
    target_add(&target, "/v1/queues/%s/tasks", args->operands[0]);
    struct request request = {.method = "POST",
                              .target = target_text(&target),
                              .body = body,
                              .fence = cli_fence(args, &fence),
                              .no_retry_on_rejection = true};
    bool done = client_send(client, &request, response);
    buffer_free(&target);
    buffer_free(&fence);
    return done;
}
