#include "api/call/encoder.h"

#include "base/check.h"
#include "base/json_field.h"

/* --- the JSON objects that SSE and NDJSON share --- */

/* A path can contain any bytes, so it is written like a FIELD_BYTES field. */
static void write_path(struct json *json, struct slice path)
{
    static const struct field fields[] = {{.number = 1, .type = FIELD_BYTES, .name = "path"}};
    static const struct record record = {"path", sizeof(struct slice), fields, 1};
    record_json_members(&record, &path, json);
}

static struct json open_object(uint64_t revision, bool more, const char *type, struct buffer *out)
{
    struct json json = {out, false};
    json_open(&json, '{');
    json_uint_field(&json, "revision", revision);
    json_bool_field(&json, "more", more);
    json_string_field(&json, "type", type);
    return json;
}

static void close_object(struct json *json, struct buffer *out)
{
    json_close(json, '}');
    buffer_add_byte(out, '\n');
}

/* --- NDJSON: one object on each line --- */

static void ndjson_event(const struct event *event, const char *type, bool more, struct buffer *out)
{
    struct json json = open_object(event->revision, more, type, out);
    write_path(&json, event->path);
    json_key(&json, "time");
    json_time(&json, event->time_ms);
    json_key(&json, "data");
    if (event->shape)
        record_json(event->shape, event->data, &json);
    else
        json_write_null(&json);
    close_object(&json, out);
}

static void ndjson_control(const char *type, uint64_t revision, bool resumable, struct slice detail,
                           struct buffer *out)
{
    struct json json = open_object(revision, !resumable, type, out);
    if (detail.size) json_text_field(&json, "detail", detail);
    close_object(&json, out);
}

static void ndjson_keepalive(uint64_t revision, uint64_t expires_in_ms, uint64_t elapsed_ms,
                             struct buffer *out)
{
    struct json json = open_object(revision, true, "keepalive", out);
    json_uint_field(&json, "expires_in_ms", expires_in_ms);
    json_uint_field(&json, "elapsed_ms", elapsed_ms);
    close_object(&json, out);
}

/* --- Server-Sent Events: the NDJSON line is the data field, and an empty line ends the message --- */

static void open_message(const char *name, uint64_t revision, bool has_id, struct buffer *out)
{
    if (name) {
        buffer_add_text(out, "event: ");
        buffer_add_text(out, name);
        buffer_add_byte(out, '\n');
    }
    if (has_id) {
        buffer_add_text(out, "id: ");
        buffer_add_decimal(out, revision);
        buffer_add_byte(out, '\n');
    }
    buffer_add_text(out, "data: ");
}

static void sse_event(const struct event *event, const char *type, bool more, struct buffer *out)
{
    open_message(NULL, event->revision, !more, out);
    ndjson_event(event, type, more, out);
    buffer_add_byte(out, '\n');
}

static void sse_control(const char *type, uint64_t revision, bool resumable, struct slice detail,
                        struct buffer *out)
{
    open_message(type, revision, resumable, out);
    ndjson_control(type, revision, resumable, detail, out);
    buffer_add_byte(out, '\n');
}

static void sse_keepalive(uint64_t revision, uint64_t expires_in_ms, uint64_t elapsed_ms, struct buffer *out)
{
    open_message("keepalive", revision, false, out);
    ndjson_keepalive(revision, expires_in_ms, elapsed_ms, out);
    buffer_add_byte(out, '\n');
}

/* --- the table --- */

struct stream_encoder stream_encoders[STREAM_FORMS] = {
    [STREAM_SSE] = {.content_type = "text/event-stream",
                    .event = sse_event,
                    .control = sse_control,
                    .keepalive = sse_keepalive,
                    .ping = ": heartbeat\n\n",
                    .resume_from_zero = "id: 0\n\n"},
    [STREAM_NDJSON] = {.content_type = "application/x-ndjson",
                       .event = ndjson_event,
                       .control = ndjson_control,
                       .keepalive = ndjson_keepalive},
};

enum stream_form stream_form_add(const struct stream_encoder *encoder)
{
    static enum stream_form next = STREAM_NDJSON + 1;
    /* The server starts twice if the node takes long to open its data. */
    for (enum stream_form form = STREAM_NDJSON + 1; form < next; form++)
        if (stream_encoders[form].event == encoder->event) return form;
    CHECK(next < STREAM_FORMS);
    stream_encoders[next] = *encoder;
    return next++;
}

void stream_heartbeat(uint64_t revision, enum stream_form form, struct buffer *out)
{
    if (stream_encoders[form].ping)
        buffer_add_text(out, stream_encoders[form].ping);
    else
        stream_control("bookmark", revision, true, (struct slice){0}, form, out);
}
