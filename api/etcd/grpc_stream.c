/* One HTTP/2 stream as the transport of one RPC: the framing of messages, flow control, and the status in the
 * trailers. For a request that is not gRPC, gateway_http2.c replaces the framing and the status. */
#include "api/etcd/grpc_internal.h"

#include "api/etcd/grpc_buffers.h"
#include "api/etcd/gzip.h"
#include "api/http/http.h"
#include "base/memory.h"
#include "base/resource.h"

enum {
    PREFIX_SIZE = 5, /* A message begins with a flag for compression and its size in 4 bytes. */
    MESSAGE_TEXT_MAX = 1024,
    STREAM_BYTES = 1024, /* the memory of a stream without its RPC and its buffers */
    TINY_BYTES =
        4096, /* A token or message up to this size needs no capacity; the RPC itself takes as much. */
    /* While the node is overloaded, a connection can still open this many streams, and as many again for
     * renewals. */
    STREAMS_GUARANTEED = 64,
    /* Credit is returned at half of this, and the other half is about what a socket's buffer holds. Renewals
     * thus reach a slow node as they do without flow control. */
    RENEWALS_WINDOW = 8 * 1024 * 1024,
};

#define NO_COPY (NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE)
#define HEADER(name, value)                                                                                  \
    {                                                                                                        \
        (uint8_t *)(name), (uint8_t *)(value), sizeof(name) - 1, sizeof(value) - 1, NO_COPY                  \
    }

static struct pool *pool_of(const struct grpc_stream *stream)
{
    return stream->grpc->dispatcher->shared->pool;
}

static uint64_t now_ms(const struct grpc_stream *stream)
{
    return dispatcher_now_ms(stream->grpc->dispatcher);
}

static void count_memory(const struct grpc_stream *stream, size_t before, size_t after)
{
    pool_resize(pool_of(stream), stream->grpc->dispatcher->metrics, before, after);
}

/* The buffers of a connection count as one, because it can have thousands of small ones. */
static void count_buffers(struct grpc_stream *stream)
{
    struct grpc *grpc = stream->grpc;
    size_t bytes = stream->token_bytes + stream->input.capacity + stream->output.capacity;
    size_t change = bytes - stream->bytes; /* It wraps around if it is negative. */
    count_memory(stream, grpc->bytes, grpc->bytes + change);
    grpc->bytes += change;
    grpc->account.bytes += change;
    pool_share_set_unsent(grpc->account.share, grpc->bytes);
    stream->bytes = bytes;
    if (!stream->vital)
        pool_set_unread(&grpc->dispatcher->readers, &stream->reader,
                        stream->output.size ? stream->output.size - stream->output_taken : 0);
}

/* Returns true if the input may grow to `total` bytes. An upload that has its turn is within its connection's share,
 * and continues as long as all of its rest fits. */
static bool has_capacity(const struct grpc_stream *stream, size_t total)
{
    size_t present = stream->input.capacity;
    if (total <= TINY_BYTES) return true;
    bool has_turn = stream->upload && !stream->upload_waits;
    if (has_turn && stream->upload > total) total = stream->upload;
    return pool_admits_more(pool_of(stream), POOL_REQUEST, total - present, stream->bytes,
                            has_turn ? 0 : stream->grpc->account.bytes - stream->bytes);
}

/* --- responses --- */

static size_t unsent(const void *context)
{
    const struct grpc_stream *stream = context;
    return stream->output.size - stream->output_taken;
}

/* Fills in up to three headers, and returns their number. */
static size_t status_headers(const struct grpc_stream *stream, nghttp2_nv *headers)
{
    static const char *const numbers[RPC_CODES] = {"0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                                   "9", "10", "11", "12", "13", "14", "15", "16"};
    headers[0] = (nghttp2_nv)HEADER("grpc-status", "");
    headers[0].value = (uint8_t *)numbers[stream->code];
    headers[0].valuelen = strlen(numbers[stream->code]);
    if (!stream->message.size) return 1;
    headers[1] = (nghttp2_nv)HEADER("grpc-message", "");
    headers[1].value = stream->message.data;
    headers[1].valuelen = stream->message.size;
    headers[1].flags = NGHTTP2_NV_FLAG_NO_COPY_NAME;
    if (!stream->compressed) return 2;
    headers[2] = (nghttp2_nv)HEADER("grpc-accept-encoding", "identity,gzip");
    return 3;
}

static ssize_t read_output(nghttp2_session *session, int32_t id, uint8_t *space, size_t size, uint32_t *flags,
                           nghttp2_data_source *source, void *context)
{
    struct grpc_stream *stream = source->ptr;
    (void)context;
    if (size > unsent(stream)) size = unsent(stream);
    if (size) {
        memcpy(space, stream->output.data + stream->output_taken, size);
        stream->output_taken += size;
        stream->progress_ms = now_ms(stream);
        /* Shrinking the buffer by halves would copy each part of a large response once more. */
        if (!stream->in_message || unsent(stream) < RPC_CONGESTED_BYTES)
            drop_taken(&stream->output, &stream->output_taken);
        count_buffers(stream);
        if (stream->rpc) rpc_written(stream->rpc);
    }
    if (stream->finished && !unsent(stream) && stream->gateway) {
        if (stream->in_message) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* This resets the stream. */
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    } else if (stream->finished && !unsent(stream)) {
        nghttp2_nv trailers[3];
        *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        if (nghttp2_submit_trailer(session, id, trailers, status_headers(stream, trailers)))
            return NGHTTP2_ERR_CALLBACK_FAILURE;
    } else if (!size) {
        stream->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    return (ssize_t)size;
}

/* Tells libnghttp2 about new output. An RPC that ends without any has its status in the response headers. */
static void announce_output(struct grpc_stream *stream)
{
    struct grpc *grpc = stream->grpc;
    nghttp2_data_provider body = {.source.ptr = stream, .read_callback = read_output};
    if (!stream->responding && stream->gateway) {
        gateway_stream_respond(stream, &body);
    } else if (!stream->responding) {
        nghttp2_nv headers[5] = {HEADER(":status", "200"), HEADER("content-type", "application/grpc")};
        bool empty = !unsent(stream);
        nghttp2_submit_response(grpc->session, stream->id, headers,
                                2 + (empty ? status_headers(stream, headers + 2) : 0), empty ? NULL : &body);
    } else if (stream->deferred) {
        nghttp2_session_resume_data(grpc->session, stream->id);
    }
    stream->responding = true;
    stream->deferred = false;
    grpc->options.on_output(grpc->options.context);
}

static void add_prefix(struct buffer *output, uint64_t size)
{
    uint8_t prefix[PREFIX_SIZE] = {0, (uint8_t)(size >> 24), (uint8_t)(size >> 16), (uint8_t)(size >> 8),
                                   (uint8_t)size};
    buffer_add(output, prefix, sizeof prefix);
}

static size_t send_message(void *context, const struct etcd_type *type, const void *message)
{
    struct grpc_stream *stream = context;
    struct buffer *output = &stream->output;
    size_t size = etcd_protobuf_size(type, message);
    if (!output->size) {
        stream->progress_ms = now_ms(stream);
        reserve_exactly(output, PREFIX_SIZE + size + 16);
    }
    add_prefix(output, size);
    etcd_encode_protobuf(type, message, output);
    count_buffers(stream);
    announce_output(stream);
    return size;
}

static size_t send_part(void *context, const struct etcd_type *fields, const void *message,
                        struct etcd_part part, uint64_t owed)
{
    struct grpc_stream *stream = context;
    struct buffer *output = &stream->output;
    size_t size = etcd_protobuf_size(fields, message);
    if (!output->size) stream->progress_ms = now_ms(stream);
    reserve_exactly(output, output->size + PREFIX_SIZE + size);
    if (part.first) add_prefix(output, owed);
    etcd_encode_protobuf(fields, message, output);
    stream->in_message = !part.last;
    count_buffers(stream);
    announce_output(stream);
    return size;
}

/* Returns the bytes that were queued since the output had the size `before`. */
static size_t announce_json(struct grpc_stream *stream, size_t before)
{
    if (!before) stream->progress_ms = now_ms(stream);
    count_buffers(stream);
    announce_output(stream);
    return stream->output.size - before;
}

static size_t send_json(void *context, const struct etcd_type *type, const void *message)
{
    struct grpc_stream *stream = context;
    size_t before = stream->output.size;
    (void)type;
    gateway_stream_write(stream, message);
    return announce_json(stream, before);
}

static size_t send_json_part(void *context, const struct etcd_type *fields, const void *message,
                             struct etcd_part part, uint64_t owed)
{
    struct grpc_stream *stream = context;
    size_t before = stream->output.size;
    (void)owed;
    etcd_encode_json_part(fields, message, part, &stream->output);
    stream->in_message = !part.last;
    return announce_json(stream, before);
}

static void close_rpc(struct grpc_stream *stream)
{
    if (stream->rpc) rpc_close(stream->rpc);
    stream->rpc = NULL;
    stream->request_ms = 0;
    grpc_upload_end(stream);
}

/* Drops the unsent part of a message that will never be complete. grpc-go ignores the status after such a message
 * and reports Internal, but it repeats a read whose connection has ended. A shutdown therefore sends no status. */
static void abort_message(struct grpc_stream *stream, struct rpc_status status)
{
    buffer_free(&stream->output);
    stream->output_taken = 0;
    count_buffers(stream);
    stream->abandoned = slice_equal(status.message, ETCD_STOPPED.message);
    stream->grpc->abandoned_streams += stream->abandoned;
    if (stream->abandoned) grpc_go_away(stream->grpc);
}

/* The message may contain a client's bytes, so everything but printable ASCII is escaped. HTTP/2 also forbids
 * a space at either end. */
static void finish(void *context, struct rpc_status status)
{
    struct grpc_stream *stream = context;
    size_t size = status.message.size < MESSAGE_TEXT_MAX ? status.message.size : MESSAGE_TEXT_MAX;
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = status.message.data[i];
        if (byte < ' ' || byte > '~' || byte == '%' || (byte == ' ' && (i == 0 || i + 1 == size)))
            buffer_printf(&stream->message, "%%%02X", byte);
        else
            buffer_add_byte(&stream->message, byte);
    }
    stream->code = status.code;
    if (stream->in_message) abort_message(stream, status);
    stream->finished = !stream->abandoned;
    close_rpc(stream);
    announce_output(stream);
}

static void finish_json(void *context, struct rpc_status status)
{
    struct grpc_stream *stream = context;
    if (status.code != RPC_OK && !stream->in_message) gateway_stream_write_error(stream, status);
    stream->finished = true;
    close_rpc(stream);
    announce_json(stream, 0);
}

/* --- requests --- */

static void reject(struct grpc_stream *stream, struct rpc_status status)
{
    stream->rejected = true;
    grpc_upload_end(stream);
    rpc_finish(stream->rpc, status);
}

static size_t announced_size(struct slice bytes)
{
    return (size_t)bytes.data[1] << 24 | (size_t)bytes.data[2] << 16 | (size_t)bytes.data[3] << 8 |
           bytes.data[4];
}

static void reject_for_capacity(struct grpc_stream *stream)
{
    reject(stream, rpc_overloaded(RESOURCE_BYTES_IN_FLIGHT, NULL));
}

static void deliver(struct grpc_stream *stream, struct slice message)
{
    stream->has_request = true;
    stream->request_ms = 0;
    if (stream->upload) stream->grpc->uploaded_ms = now_ms(stream);
    if (stream->many_requests || stream->upload_waits) grpc_upload_end(stream);
    rpc_receive_encoded(stream->rpc, message);
}

/* A message can grow a thousandfold, so a large one waits for its turn and for time in a pass. */
static void deliver_compressed(struct grpc_stream *stream, struct slice message)
{
    size_t size = gzip_size(message);
    if (size > RPC_REQUEST_MAX) {
        reject(stream, ETCD_REQUEST_TOO_LARGE);
    } else if (size > TINY_BYTES &&
               !(grpc_upload_try(stream, size) && stream_pace_take(stream->grpc->dispatcher, size))) {
        stream->held = true;
        rpc_postpone_request(stream->rpc);
    } else if (!pool_admits(pool_of(stream), POOL_REQUEST, size)) {
        reject_for_capacity(stream);
    } else {
        uint8_t *bytes = memory_resize(NULL, size + 1);
        if (gzip_decode(message, bytes))
            deliver(stream, slice_of(bytes, size));
        else
            reject(stream, RPC_STATUS(INTERNAL, "coordd: a compressed message is not valid gzip"));
        free(bytes);
    }
}

/* Delivers the complete messages at the front of `bytes`, and returns the rest. */
static struct slice deliver_messages(struct grpc_stream *stream, struct slice bytes)
{
    stream->held = false;
    if (stream->gateway) { /* As over HTTP/1.1, the gateway reads the whole body first. */
        if (grpc_stream_takes_requests(stream) && bytes.size > HTTP_ENTITY_MAX)
            reject(stream, ETCD_REQUEST_TOO_LARGE);
        return stream->half_closed ? gateway_stream_deliver(stream, bytes) : bytes;
    }
    while (grpc_stream_takes_requests(stream) && !stream->held && bytes.size >= PREFIX_SIZE) {
        size_t size = announced_size(bytes);
        if (bytes.data[0] == 1 && !stream->gzip) {
            stream->compressed = true;
            reject(stream,
                   RPC_STATUS(UNIMPLEMENTED, "coordd: this compression is not supported; use gzip or none"));
        } else if (bytes.data[0] > 1) {
            reject(stream, RPC_STATUS(INTERNAL, "coordd: a message has an invalid compression flag"));
        } else if (size > RPC_REQUEST_MAX) {
            reject(stream, ETCD_REQUEST_TOO_LARGE);
        } else if (bytes.size - PREFIX_SIZE < size || (stream->held = !rpc_wants_request(stream->rpc))) {
            break;
        } else {
            (bytes.data[0] ? deliver_compressed : deliver)(stream, slice_of(bytes.data + PREFIX_SIZE, size));
            if (!stream->held) bytes = slice_skip(bytes, PREFIX_SIZE + size);
        }
    }
    return bytes;
}

static struct slice pending_input(const struct grpc_stream *stream)
{
    if (!stream->input.size) return (struct slice){0};
    return slice_skip(buffer_slice(&stream->input), stream->input_taken);
}

/* Returns the size of the incomplete message with its prefix, or 0 if that is not known. */
static size_t expected_size(const struct grpc_stream *stream)
{
    struct slice pending = pending_input(stream);
    bool known = grpc_stream_takes_requests(stream) && !stream->gateway && !stream->held &&
                 pending.size >= PREFIX_SIZE;
    return known ? PREFIX_SIZE + announced_size(pending) : 0;
}

/* The buffer has at most twice the bytes that have arrived, so announcing a size reserves nothing. */
static size_t grown_size(const struct grpc_stream *stream, size_t needed)
{
    if (stream->held || stream->gateway) return needed + needed / 2;
    size_t end = stream->input_taken + expected_size(stream);
    if (stream->upload_waits && needed <= GRPC_STREAM_WINDOW) end = GRPC_STREAM_WINDOW;
    return end < needed ? needed : end < 2 * needed ? end : 2 * needed;
}

static void keep_input(struct grpc_stream *stream, struct slice bytes)
{
    size_t needed = stream->input.size + bytes.size;
    if (needed > stream->input.capacity) {
        size_t total = grown_size(stream, needed);
        if (!has_capacity(stream, total)) {
            reject_for_capacity(stream);
            return;
        }
        reserve_exactly(&stream->input, total);
    }
    buffer_add_slice(&stream->input, bytes);
}

static void deliver_half_close(struct grpc_stream *stream)
{
    if (!stream->half_closed || stream->half_close_delivered || !stream->rpc || stream->held) return;
    if (grpc_stream_takes_requests(stream) && pending_input(stream).size) {
        reject(stream, RPC_STATUS(INTERNAL, "coordd: the request ends in the middle of a message"));
    } else if (rpc_wants_request(stream->rpc)) {
        stream->half_close_delivered = true;
        rpc_half_close(stream->rpc);
    }
}

/* Delivers what is buffered, and updates the stream's memory, timeout and flow control. */
static void advance(void *context)
{
    struct grpc_stream *stream = context;
    struct grpc *grpc = stream->grpc;
    struct slice rest = deliver_messages(stream, pending_input(stream));
    stream->input_taken = stream->input.size - rest.size;
    if (stream->input_taken) drop_taken(&stream->input, &stream->input_taken);
    if (!stream->upload && !stream->vital && expected_size(stream) > GRPC_STREAM_WINDOW)
        grpc_upload_begin(stream, expected_size(stream));
    deliver_half_close(stream);
    if (!grpc_stream_takes_requests(stream)) {
        buffer_free(&stream->input);
        stream->input_taken = 0;
    }
    count_buffers(stream);
    if (!grpc_stream_takes_requests(stream) || stream->held || (stream->many_requests && !rest.size))
        stream->request_ms = 0;
    else if (!stream->request_ms)
        stream->request_ms = now_ms(stream);
    if (stream->held || stream->upload_waits || !stream->uncredited) return;
    nghttp2_session_consume_stream(grpc->session, stream->id, stream->uncredited);
    stream->uncredited = 0;
    grpc->options.on_output(grpc->options.context);
}

/* Most messages arrive in one piece, and are delivered without a copy. */
void grpc_stream_data(struct grpc_stream *stream, struct slice bytes)
{
    stream->uncredited += bytes.size;
    if (!stream->input.size) bytes = deliver_messages(stream, bytes);
    if (bytes.size && grpc_stream_takes_requests(stream)) keep_input(stream, bytes);
    advance(stream);
}

void grpc_stream_half_close(struct grpc_stream *stream)
{
    stream->half_closed = true;
    advance(stream);
}

/* --- the life of a stream --- */

/* Clients report a reset with this code as an error and do not repeat it. The output is freed immediately, because
 * a client that does not read never takes the reset. */
static void evict(struct pool_reader *reader)
{
    struct grpc_stream *stream = CONTAINER_OF(reader, struct grpc_stream, reader);
    struct grpc *grpc = stream->grpc;
    close_rpc(stream);
    buffer_free(&stream->output);
    stream->output_taken = 0;
    stream->finished = false; /* No status may follow the incomplete output. */
    count_buffers(stream);
    resource_count_rejection(RESOURCE_BYTES_IN_FLIGHT);
    nghttp2_submit_rst_stream(grpc->session, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_INTERNAL_ERROR);
    grpc->options.on_output(grpc->options.context);
}

struct grpc_stream *grpc_stream_new(struct grpc *grpc, int32_t id)
{
    struct grpc_stream *stream = memory_new(sizeof *stream);
    stream->grpc = grpc;
    stream->id = id;
    stream->reader.evict = evict;
    stream->request_ms = now_ms(stream);
    CHAIN_PREPEND(&grpc->streams, stream, link);
    grpc->account.streams++;
    count_memory(stream, 0, STREAM_BYTES);
    return stream;
}

void grpc_stream_free(struct grpc_stream *stream)
{
    close_rpc(stream);
    buffer_free(&stream->input);
    buffer_free(&stream->output);
    buffer_free(&stream->message);
    stream->token_bytes = 0;
    count_buffers(stream);
    CHAIN_REMOVE(&stream->grpc->streams, stream, link);
    count_memory(stream, STREAM_BYTES, 0);
    stream->grpc->account.streams--;
    stream->grpc->vital_streams -= stream->vital;
    stream->grpc->abandoned_streams -= stream->abandoned;
    free(stream->gateway);
    free(stream);
}

/* Beyond its guaranteed streams, a connection takes only as much of the node's memory for streams as it leaves free.
 * Its first stream of renewals is never rejected. */
static enum resource lacking_for_stream(const struct grpc_stream *stream, unsigned flags)
{
    const struct grpc *grpc = stream->grpc;
    const struct pool *pool = pool_of(stream);
    bool fits;
    if ((flags & RPC_VITAL) && grpc->vital_streams < STREAMS_GUARANTEED)
        fits = !grpc->vital_streams || pool_admits_overhead(pool, POOL_VITAL, 0);
    else if (grpc->account.streams <= STREAMS_GUARANTEED)
        fits = pool_admits_overhead(pool, flags & RPC_SERVER_STREAM ? POOL_LASTING : POOL_REQUEST, 0);
    else if (rpc_host_is_full(grpc->options.host))
        return RESOURCE_REQUESTS;
    else if (pool_is_short(pool, POOL_REQUEST))
        return RESOURCE_BYTES_IN_FLIGHT;
    else
        fits = pool_admits_overhead(pool, POOL_LASTING, grpc->account.streams * (STREAM_BYTES + RPC_BYTES));
    return fits ? RESOURCE_NONE : RESOURCE_REQUEST_MEMORY;
}

static struct rpc_status check_limits(const struct grpc_stream *stream, unsigned flags)
{
    struct grpc *grpc = stream->grpc;
    enum resource lacking = flags & RPC_VITAL ? RESOURCE_NONE : grpc->options.lacking(grpc->options.context);
    if (lacking) {
        grpc_go_away(grpc);
        return rpc_overloaded(lacking, NULL);
    }
    if (!has_capacity(stream, grpc->head.token.size)) return rpc_overloaded(RESOURCE_BYTES_IN_FLIGHT, NULL);
    lacking = lacking_for_stream(stream, flags);
    if (lacking) return rpc_overloaded(lacking, resource_table[RESOURCE_REQUESTS].message);
    return RPC_SUCCESS;
}

static void close_connection(void *context)
{
    grpc_go_away(((struct grpc_stream *)context)->grpc);
}

/* Returns false if the request was rejected. An error of the gateway has a body, which stays in memory until the
 * client reads it, so a node without that memory refuses the stream instead. */
static bool begin_gateway(struct grpc_stream *stream)
{
    struct grpc *grpc = stream->grpc;
    bool many = grpc->account.streams > STREAMS_GUARANTEED;
    if (grpc->account.streams > 1 && (many ? lacking_for_stream(stream, 0) != RESOURCE_NONE
                                           : !pool_admits_overhead(pool_of(stream), POOL_OUTCOME, 0))) {
        nghttp2_submit_rst_stream(grpc->session, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_REFUSED_STREAM);
        return false;
    }
    if (gateway_stream_route(stream)) return true;
    finish_json(stream, RPC_SUCCESS);
    return false;
}

void grpc_stream_begin(struct grpc_stream *stream)
{
    static const struct rpc_transport protobuf = {.send = send_message,
                                                  .send_part = send_part,
                                                  .response_max = UINT32_MAX,
                                                  .finish = finish,
                                                  .unsent = unsent,
                                                  .resume = advance,
                                                  .close_connection = close_connection};
    static const struct rpc_transport json = {send_json, send_json_part, UINT64_MAX,      finish_json,
                                              unsent,    advance,        close_connection};
    struct grpc *grpc = stream->grpc;
    const struct grpc_head *head = &grpc->head;
    const struct rpc_transport *transport = head->grpc_content ? &protobuf : &json;
    if (!head->grpc_content && !begin_gateway(stream)) return;
    unsigned flags = head->method ? head->method->flags : 0;
    bool vital = flags & RPC_VITAL;
    struct rpc_status error = head->error.code != RPC_OK ? head->error : check_limits(stream, flags);
    if (error.code != RPC_OK || !head->method) {
        rpc_count(grpc->options.host, head->method, error.code);
        transport->finish(stream, error);
        return;
    }
    /* Streams take turns, so that a large response delays no other, and renewals go first. */
    nghttp2_extpri priority = {
        .urgency = vital ? NGHTTP2_EXTPRI_URGENCY_HIGH : NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};
    nghttp2_session_change_extpri_stream_priority(grpc->session, stream->id, &priority, 1);
    stream->gzip = head->gzip;
    stream->vital = vital;
    grpc->vital_streams += vital;
    stream->many_requests = flags & RPC_CLIENT_STREAM;
    if (stream->many_requests) stream->request_ms = 0;
    if (stream->many_requests && vital)
        nghttp2_session_set_local_window_size(grpc->session, NGHTTP2_FLAG_NONE, stream->id, RENEWALS_WINDOW);
    if (head->token.size > TINY_BYTES) {
        stream->token_bytes = head->token.size;
        count_buffers(stream);
    }
    stream->rpc = rpc_open(grpc->options.host, &(struct rpc_options){.method = head->method,
                                                                     .transport = transport,
                                                                     .context = stream,
                                                                     .connection = grpc->options.connection,
                                                                     .account = &grpc->account,
                                                                     .token = buffer_slice(&head->token),
                                                                     .trace = buffer_slice(&head->trace),
                                                                     .certificate = grpc->options.certificate,
                                                                     .timeout_ms = head->timeout_ms,
                                                                     .library = head->library,
                                                                     .require_leader = head->require_leader});
    rpc_supervise(stream->rpc);
    if (stream->gateway && stream->gateway->page) gateway_stream_request_page(stream);
}

/* An application may stop reading a watch for a long time, which etcd allows. Such a stream is reset only if
 * the node is short of memory. */
void grpc_stream_tick(struct grpc_stream *stream, uint64_t now)
{
    if (stream->rpc && stream->request_ms && now >= stream->request_ms + GRPC_STALL_MS) {
        if (!stream->upload_waits)
            reject(stream, RPC_STATUS(DEADLINE_EXCEEDED, "coordd: the request did not arrive within 10 s"));
        else if (now >= stream->grpc->uploaded_ms + GRPC_STALL_MS)
            reject_for_capacity(stream);
        advance(stream);
    } else if (unsent(stream) && now >= stream->progress_ms + GRPC_STALL_MS &&
               pool_is_short(pool_of(stream), POOL_IDLE)) {
        evict(&stream->reader);
    } else if (stream->gateway && stream->finished && !unsent(stream) &&
               now >= stream->progress_ms + GRPC_STALL_MS) {
        /* The response has ended, but the request has not. */
        stream->progress_ms = now;
        nghttp2_submit_rst_stream(stream->grpc->session, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_NO_ERROR);
    }
}
