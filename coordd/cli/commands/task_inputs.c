/* See task_inputs.h. The JSON is copied as text, so that no number is rounded. */
#include "coordd/cli/commands/task_inputs.h"

#include "base/json_read.h"
#include "coord/primitive/queue/queue.h"

#include <stdio.h>

struct fetch {
    struct client *client;
    const struct client_lease *lease;
    struct slice task;
    struct arena arena;
    char *error;
};

static const char *string_of(struct fetch *fetch, struct slice object, const char *name)
{
    struct slice value = json_member(object, name, &fetch->arena);
    if (!slice_starts_with(value, SLICE("\""))) return "";
    return (const char *)arena_printf(&fetch->arena, "%.*s", SLICE_ARGS(json_unquote(value, &fetch->arena)))
        .data;
}

/* A node of 0.10.0 marks nothing, but omits results only from a large task. */
static bool may_be_omitted(struct fetch *fetch, struct slice input)
{
    return fetch->task.size > QUEUE_RESPONSE_BYTES_MAX / 2 &&
           strcmp(string_of(fetch, input, "state"), "done") == 0 &&
           slice_is(json_member(input, "result", &fetch->arena), "null");
}

static void add_input(struct buffer *out, struct slice input, struct slice result)
{
    struct slice fields = json_inside(input), name, value;
    for (uint8_t separator = '{'; json_next(&fields, &name, &value); separator = ',') {
        buffer_add_byte(out, separator);
        buffer_add_slice(out, name);
        buffer_add_byte(out, ':');
        if (slice_is(name, "\"result\"")) value = result;
        if (slice_is(name, "\"result_omitted\"")) value = SLICE("false");
        buffer_add_slice(out, value);
    }
    buffer_add_byte(out, '}');
}

/* A node of 0.10.0 does not name the dependency's queue either. Only the task's own queue can then be tried, and a
 * rejection leaves the input as it is. */
static enum inputs_outcome fetch_input(struct fetch *fetch, struct slice input, bool is_marked,
                                       struct buffer *out)
{
    const char *queue = string_of(fetch, is_marked ? input : fetch->task, "queue"),
               *id = string_of(fetch, input, "id");
    struct response response = {0};
    struct buffer target = {0};
    enum inputs_outcome outcome = INPUTS_WHOLE;
    target_add(&target, "/v1/queues/%s/tasks/%s", queue, id);
    struct request request = {.target = target_text(&target)};
    client_lease_set_timeouts(fetch->lease, &request);
    bool found = client_send(fetch->client, &request, &response) && response.json;
    bool rejected = response.status == 403 || response.status == 404;
    if (found) {
        add_input(out, input, json_member(json_trim(buffer_slice(&response.body)), "result", &fetch->arena));
    } else {
        buffer_add_slice(out, input);
        snprintf(fetch->error, TASK_INPUTS_ERROR_SIZE, "cannot read the result of its dependency %s: %s", id,
                 response.reason);
        if (is_marked || !rejected) outcome = rejected ? INPUTS_REJECTED : INPUTS_UNAVAILABLE;
    }
    response_free(&response);
    buffer_free(&target);
    return outcome;
}

enum inputs_outcome task_inputs_fetch(struct client *client, const struct client_lease *lease,
                                      struct slice task, struct buffer *out,
                                      char error[TASK_INPUTS_ERROR_SIZE])
{
    struct fetch fetch = {.client = client, .lease = lease, .task = task};
    fetch.error = error;
    struct slice inputs = json_member(task, "inputs", &fetch.arena), rest = task, input;
    enum inputs_outcome outcome = INPUTS_WHOLE;
    inputs = slice_starts_with(inputs, SLICE("[")) ? json_inside(inputs) : SLICE("");
    while (outcome == INPUTS_WHOLE && json_next(&inputs, NULL, &input)) {
        struct slice mark = json_member(input, "result_omitted", &fetch.arena);
        if (mark.size ? !slice_is(mark, "true") : !may_be_omitted(&fetch, input)) continue;
        size_t before = (size_t)(input.data - rest.data);
        buffer_add(out, rest.data, before);
        rest = slice_skip(rest, before + input.size);
        outcome = fetch_input(&fetch, input, mark.size > 0, out);
    }
    buffer_add_slice(out, rest);
    arena_free(&fetch.arena);
    return outcome;
}
