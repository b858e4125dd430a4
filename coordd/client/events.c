#include "coordd/client/events.h"

#include "coordd/client/signals.h"

#include <jansson.h>
#include <poll.h>
#include <unistd.h>

struct stream {
    struct buffer line; /* that is not whole yet */
    bool (*take)(void *context, json_t *event);
    void *context;
    bool taken; /* all that was wanted */
};

static bool take_line(struct stream *stream)
{
    json_t *event = client_json(buffer_slice(&stream->line));
    stream->line.size = 0;
    if (event) stream->taken = !stream->take(stream->context, event);
    json_decref(event);
    return event && !stream->taken;
}

static bool take_piece(void *context, struct slice piece)
{
    struct stream *stream = context;
    while (piece.size) {
        const uint8_t *end = memchr(piece.data, '\n', piece.size);
        size_t size = end ? (size_t)(end - piece.data) : piece.size;
        buffer_add(&stream->line, piece.data, size);
        piece = slice_skip(piece, size + (end != NULL));
        if (end && stream->line.size && !take_line(stream)) return false;
    }
    return true;
}

bool events_read(struct client *client, struct request *request, bool (*take)(void *context, json_t *event),
                 void *context, struct answer *answer)
{
    struct stream stream = {.take = take, .context = context};
    request->accept = "application/x-ndjson";
    request->try_ms = EVENTS_SILENCE_MS + request->wait_ms; /* a hold stream is silent until its grant */
    request->take = take_piece;
    request->context = &stream;
    client_ask(client, request, answer);
    buffer_free(&stream.line);
    return stream.taken;
}

int events_attend(void *context)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    (void)context;
    if (poll(&out, 1, 0) > 0 && (out.revents & POLLERR)) signals_end(SIGPIPE);
    return 500;
}

static bool take_present(void *context, json_t *event)
{
    const char *type = json_string_value(json_object_get(event, "type"));
    json_t *data = json_object_get(event, "data");
    if (type && strcmp(type, "present") == 0 && data) json_array_append(context, data);
    return !type || strcmp(type, "bookmark") != 0;
}

json_t *events_present(struct client *client, const char *prefix, struct answer *answer)
{
    struct buffer target = {0};
    json_t *found = json_array();
    uint64_t end_ms = boot_ms() + CLIENT_PATIENCE_MS;
    target_add(&target, "/v1/watch?initial=true&prefix=%s", prefix);
    bool all = false;
    do {
        json_array_clear(found);
        all = events_read(client, &(struct request){.target = target_text(&target)}, take_present, found,
                          answer);
    } while (!all && answer->status == 200 && boot_ms() < end_ms); /* it broke off */
    buffer_free(&target);
    if (all) return found;
    json_decref(found);
    return NULL;
}
