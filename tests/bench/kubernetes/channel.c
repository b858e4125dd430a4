/* See channel.h. */
#include "tests/bench/kubernetes/channel.h"

#include "base/check.h"
#include "base/memory.h"
#include "tests/bench/loop.h"

#include <arpa/inet.h>
#include <nghttp2/nghttp2.h>
#include <sys/epoll.h>

enum {
    PREFIX_BYTES = 5,
    READ_BYTES = 256 * 1024,
    WINDOW_BYTES = 16 * 1024 * 1024, /* Go's gRPC client grows its windows to this size. */
    READY_MAX = 16,
    TIMEOUT_MS = 120000
};

struct channel {
    struct connection connection;
    nghttp2_session *session;
    struct channel *next_unsent;
    bool unsent;
};

static int epoll = -1;
static struct channel *first_unsent;

static void send_later(struct channel *channel)
{
    if (channel->unsent) return;
    channel->unsent = true;
    channel->next_unsent = first_unsent;
    first_unsent = channel;
}

static void send_all(void)
{
    static struct buffer frames;
    for (; first_unsent; first_unsent = first_unsent->next_unsent) {
        const uint8_t *bytes;
        frames.size = 0;
        for (ssize_t size; (size = nghttp2_session_mem_send(first_unsent->session, &bytes)) > 0;)
            buffer_add(&frames, bytes, (size_t)size);
        connection_send(&first_unsent->connection, (const char *)frames.data, frames.size);
        first_unsent->unsent = false;
    }
}

static void deliver(struct exchange *exchange)
{
    static struct arena arena;
    struct buffer *bytes = &exchange->response;
    while (bytes->size >= PREFIX_BYTES) {
        uint32_t size;
        memcpy(&size, bytes->data + 1, sizeof size);
        size = ntohl(size);
        if (bytes->size - PREFIX_BYTES < size) return;
        struct etcd_decode_error error;
        const void *response = etcd_decode_protobuf(
            exchange->method->response, slice_of(bytes->data + PREFIX_BYTES, size), &arena, &error);
        if (!response) fatal("%.*s", SLICE_ARGS(error.text));
        exchange->method->received(exchange, response);
        arena_reset(&arena);
        bytes->size -= PREFIX_BYTES + size;
        memmove(bytes->data, bytes->data + PREFIX_BYTES + size, bytes->size);
    }
}

static ssize_t read_request(nghttp2_session *session, int32_t stream, uint8_t *to, size_t size,
                            uint32_t *flags, nghttp2_data_source *source, void *unused)
{
    (void)session, (void)stream, (void)unused;
    struct exchange *exchange = source->ptr;
    struct slice rest = slice_skip(buffer_slice(&exchange->request), exchange->sent);
    if (rest.size <= size) {
        size = rest.size;
        *flags |= NGHTTP2_DATA_FLAG_EOF | (exchange->method->streams ? NGHTTP2_DATA_FLAG_NO_END_STREAM : 0);
    }
    memcpy(to, rest.data, size);
    exchange->sent += size;
    return (ssize_t)size;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *bytes, size_t size,
                   void *unused)
{
    (void)flags, (void)unused;
    struct exchange *exchange = nghttp2_session_get_stream_user_data(session, stream);
    buffer_add(&exchange->response, bytes, size);
    if (exchange->method->streams) deliver(exchange);
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *text, size_t size, uint8_t flags, void *unused)
{
    (void)session, (void)frame, (void)flags, (void)unused;
    /* compare/kubernetes.py recognizes this message. */
    if (size && slice_is(slice_of(name, name_size), "grpc-message"))
        fatal("a request failed: %.*s", (int)size, (const char *)text);
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *unused)
{
    (void)unused;
    struct exchange *exchange = nghttp2_session_get_stream_user_data(session, stream);
    if (error || exchange->method->streams || !exchange->response.size)
        fatal("%s ended early (HTTP/2 error %u)", exchange->method->path, error);
    deliver(exchange);
    return 0;
}

struct channel *channel_open(int port)
{
    struct channel *channel = memory_new(sizeof *channel);
    nghttp2_session_callbacks *callbacks;
    if (epoll < 0) epoll = epoll_create1(EPOLL_CLOEXEC);
    connection_open(&channel->connection, 0, port, epoll, READ_BYTES);
    CHECK(!nghttp2_session_callbacks_new(&callbacks));
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    CHECK(!nghttp2_session_client_new(&channel->session, callbacks, NULL));
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_BYTES};
    CHECK(!nghttp2_submit_settings(channel->session, NGHTTP2_FLAG_NONE, &window, 1));
    CHECK(!nghttp2_session_set_local_window_size(channel->session, NGHTTP2_FLAG_NONE, 0, WINDOW_BYTES));
    send_later(channel);
    return channel;
}

static nghttp2_nv header(const char *name, const char *text)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)text, strlen(name), strlen(text), NGHTTP2_NV_FLAG_NONE};
}

void channel_call(struct channel *channel, struct exchange *exchange, const struct method *method,
                  const void *request)
{
    const nghttp2_nv headers[] = {header(":method", "POST"),     header(":scheme", "http"),
                                  header(":path", method->path), header(":authority", "localhost"),
                                  header("te", "trailers"),      header("content-type", "application/grpc")};
    uint32_t size = htonl((uint32_t)etcd_protobuf_size(method->request, request));
    exchange->method = method;
    exchange->request.size = exchange->sent = 0;
    buffer_add_byte(&exchange->request, 0);
    buffer_add(&exchange->request, &size, sizeof size);
    etcd_encode_protobuf(method->request, request, &exchange->request);
    nghttp2_data_provider body = {.source.ptr = exchange, .read_callback = read_request};
    CHECK(nghttp2_submit_request(channel->session, NULL, headers, sizeof headers / sizeof *headers, &body,
                                 exchange) > 0);
    send_later(channel);
}

static void receive(struct channel *channel)
{
    struct connection *connection = &channel->connection;
    connection_read(connection);
    CHECK(nghttp2_session_mem_recv(channel->session, (const uint8_t *)connection->answer, connection->size) >=
          0);
    send_later(channel);
}

void channels_run(const size_t *outstanding)
{
    for (send_all(); *outstanding; send_all()) {
        struct epoll_event ready[READY_MAX];
        int count = epoll_wait(epoll, ready, READY_MAX, TIMEOUT_MS);
        if (!count) fatal("%zu responses or events did not arrive", *outstanding);
        for (int i = 0; i < count; i++) receive(ready[i].data.ptr);
    }
}
