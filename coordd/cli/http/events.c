#include "coordd/cli/http/events.h"

#include "coordd/cli/signals.h"

#include <jansson.h>
#include <poll.h>
#include <unistd.h>

struct stream {
    struct buffer line; /* the incomplete last line */
    bool (*on_event)(void *context, json_t *event);
    void *context;
    bool stopped; /* on_event has returned false */
};

static bool handle_line(struct stream *stream)
{
    json_t *event = client_json(buffer_slice(&stream->line));
    stream->line.size = 0;
    if (event) stream->stopped = !stream->on_event(stream->context, event);
    json_decref(event);
    return event && !stream->stopped;
}

static bool handle_chunk(void *context, struct slice chunk)
{
    struct stream *stream = context;
    while (chunk.size) {
        const uint8_t *end = memchr(chunk.data, '\n', chunk.size);
        size_t size = end ? (size_t)(end - chunk.data) : chunk.size;
        buffer_add(&stream->line, chunk.data, size);
        chunk = slice_skip(chunk, size + (end != NULL));
        if (end && stream->line.size && !handle_line(stream)) return false;
    }
    return true;
}

bool events_read(struct client *client, struct request *request,
                 bool (*on_event)(void *context, json_t *event), void *context, struct response *response)
{
    struct stream stream = {.on_event = on_event, .context = context};
    request->accept = "application/x-ndjson";
    /* a hold stream sends nothing until its grant */
    request->attempt_ms = EVENTS_SILENCE_MS + request->wait_ms;
    request->on_data = handle_chunk;
    request->context = &stream;
    client_send(client, request, response);
    buffer_free(&stream.line);
    return stream.stopped;
}

int events_poll_hook(void *context)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    (void)context;
    if (poll(&out, 1, 0) > 0 && (out.revents & POLLERR)) signals_exit(SIGPIPE);
    return 500;
}

static bool collect_object(void *context, json_t *event)
{
    const char *type = json_string_value(json_object_get(event, "type"));
    json_t *data = json_object_get(event, "data");
    if (type && strcmp(type, "present") == 0 && data) json_array_append(context, data);
    return !type || strcmp(type, "bookmark") != 0;
}

json_t *events_current_objects(struct client *client, const char *prefix, struct response *response)
{
    struct buffer target = {0};
    json_t *found = json_array();
    uint64_t end_ms = boot_ms() + CLIENT_RETRY_MS;
    target_add(&target, "/v1/watch?initial=true&prefix=%s", prefix);
    bool all = false;
    for (uint64_t pause_ms = EVENTS_PAUSE_MS;; pause_ms = events_next_pause_ms(pause_ms)) {
        json_array_clear(found);
        all = events_read(client, &(struct request){.target = target_text(&target), .pacing = RETRY_UNPACED},
                          collect_object, found, response);
        if (all || response->status != 200) break;
        response->status = 0; /* the stream was interrupted */
        snprintf(response->reason, sizeof response->reason,
                 "the connection ended before the list was complete");
        if (boot_ms() >= end_ms) break;
        client_pause(client, boot_ms() + pause_ms);
    }
    buffer_free(&target);
    if (all) return found;
    json_decref(found);
    return NULL;
}
