#include "api/etcd/watch_frame.h"

#include "base/check.h"
#include "coord/primitive/kv/kv.h"

static void add_header(enum watch_frame_kind kind, bool more, uint64_t revision, struct buffer *out)
{
    buffer_add_byte(out, (uint8_t)kind);
    buffer_add_byte(out, more);
    buffer_add(out, &revision, sizeof revision);
}

struct watch_frame watch_frame_of(const struct chunk *chunk)
{
    struct watch_frame frame = {
        .kind = chunk->bytes[0],
        .more = chunk->bytes[1],
        .body = slice_of(chunk->bytes + ETCD_FRAME_HEADER_SIZE, chunk->size - ETCD_FRAME_HEADER_SIZE)};
    memcpy(&frame.revision, chunk->bytes + 2, sizeof frame.revision);
    return frame;
}

struct slice watch_frame_take_event(struct slice *body)
{
    struct slice rest = *body, event = *body;
    uint64_t tag, size;
    CHECK(take_varint(&rest, &tag) && take_varint(&rest, &size) && size <= rest.size);
    *body = slice_skip(rest, size);
    event.size -= body->size;
    return event;
}

const struct etcd_event *watch_frame_event(const struct watch_frame *frame, struct arena *arena)
{
    struct etcd_decode_error error;
    struct slice body = frame->body;
    const struct etcd_watch_response *response =
        etcd_decode_protobuf(&etcd_watch_response_type, watch_frame_take_event(&body), arena, &error);
    CHECK(response && response->events.count == 1);
    return response->events.items;
}

struct chunk *watch_frame_without_prev(const struct chunk *chunk)
{
    struct watch_frame frame = watch_frame_of(chunk);
    struct arena arena = {0};
    struct buffer out = {0};
    add_header(frame.kind, frame.more, frame.revision, &out);
    for (; frame.body.size; watch_frame_take_event(&frame.body)) {
        struct etcd_event event = *watch_frame_event(&frame, &arena);
        event.prev_kv = NULL;
        etcd_append_element(ETCD_WATCH_EVENTS, &etcd_event_type, &event, &out);
        arena_reset(&arena);
    }
    struct chunk *copy = chunk_take(&out);
    arena_free(&arena);
    return copy;
}

static void add_event(const struct event *event, bool more, bool with_prev, struct buffer *out)
{
    struct etcd_key_value current = {.mod_revision = (int64_t)event->revision}, previous;
    struct etcd_event message = {.kv = &current};
    const struct kv_prev *prev;
    CHECK(event->primitive == &kv_primitive && event->kind->code <= KV_DELETED);
    if (event->kind->code == KV_PUT) {
        const struct kv_put_event *put = event->data;
        current.key = put->key;
        current.value = put->value;
        current.create_revision = (int64_t)put->create_revision;
        current.version = (int64_t)put->version;
        current.lease = lease_shown(put->lease, put->lease_alias);
        prev = put->prev;
    } else {
        const struct kv_deleted_event *deleted = event->data;
        message.type = ETCD_EVENT_DELETE;
        current.key = deleted->key;
        prev = deleted->prev;
    }
    if (with_prev && prev) {
        previous = (struct etcd_key_value){.key = current.key,
                                           .create_revision = (int64_t)prev->create_revision,
                                           .mod_revision = (int64_t)prev->revision,
                                           .version = (int64_t)prev->version,
                                           .value = prev->value,
                                           .lease = lease_shown(prev->lease, prev->lease_alias)};
        message.prev_kv = &previous;
    }
    add_header(WATCH_FRAME_EVENT, more, event->revision, out);
    etcd_append_element(ETCD_WATCH_EVENTS, &etcd_event_type, &message, out);
}

void etcd_frame_event(const struct event *event, const char *type, bool more, struct buffer *out)
{
    (void)type;
    add_event(event, more, false, out);
}

static void etcd_frame_event_with_prev(const struct event *event, const char *type, bool more,
                                       struct buffer *out)
{
    (void)type;
    add_event(event, more, true, out);
}

void etcd_frame_control(const char *type, uint64_t revision, bool resumable, struct slice detail,
                        struct buffer *out)
{
    enum watch_frame_kind kind = WATCH_FRAME_END;
    (void)resumable;
    if (strcmp(type, "bookmark") == 0) kind = WATCH_FRAME_BOOKMARK;
    if (strcmp(type, "progress") == 0) kind = WATCH_FRAME_PROGRESS;
    if (strcmp(type, "reset") == 0) kind = WATCH_FRAME_RESET;
    add_header(kind, false, revision, out);
    buffer_add_slice(out, detail);
}

enum stream_form watch_form, watch_form_with_prev;

void watch_frame_add_forms(void)
{
    struct stream_encoder encoder = {
        .event = etcd_frame_event, .control = etcd_frame_control, .header_size = ETCD_FRAME_HEADER_SIZE};
    watch_form = stream_form_add(&encoder);
    encoder.event = etcd_frame_event_with_prev;
    watch_form_with_prev = stream_form_add(&encoder);
}
