/* Reads the headers of a gRPC request. libnghttp2's own checks are off, because released etcd clients send
 * values such as "http://HOST:PORT" or "#initially=[...]" as :authority. That header is therefore
 * checked only for the gateway. A request with an Origin comes from a browser, and is never treated as gRPC. */
#include "api/etcd/grpc_internal.h"

enum { KEPT_BYTES = 256 };
enum { HEADER_OVERHEAD = 32 /* RFC 9113 adds this to the size of each header. */ };

static struct buffer emptied(struct buffer buffer)
{
    if (buffer.capacity > KEPT_BYTES) buffer_free(&buffer);
    buffer.size = 0;
    return buffer;
}

void grpc_head_reset(struct grpc_head *head)
{
    buffer_free(&head->token);
    buffer_free(&head->trace);
    buffer_free(&head->origin);
    buffer_free(&head->site);
    *head = (struct grpc_head){
        .verb = emptied(head->verb), .target = emptied(head->target), .authority = emptied(head->authority)};
}

void grpc_head_free(struct grpc_head *head)
{
    grpc_head_reset(head);
    buffer_free(&head->verb);
    buffer_free(&head->target);
    buffer_free(&head->authority);
}

/* A timeout is 1 to 8 digits and a unit. Returns it in milliseconds, rounded up, or 0 if it is malformed. */
static uint64_t parse_timeout(struct slice text)
{
    static const char units[] = {'H', 'M', 'S', 'm', 'u', 'n'};
    static const uint64_t times[] = {3600000, 60000, 1000, 1, 1, 1}, per[] = {1, 1, 1, 1, 1000, 1000000};
    uint64_t count = 0;
    const char *unit =
        text.size >= 2 && text.size <= 9 ? memchr(units, text.data[text.size - 1], sizeof units) : NULL;
    if (!unit) return 0;
    for (size_t i = 0; i + 1 < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return 0;
        count = count * 10 + (uint64_t)(text.data[i] - '0');
    }
    uint64_t ms = (count * times[unit - units] + per[unit - units] - 1) / per[unit - units];
    return ms ? ms : 1;
}

static bool is_protobuf(struct slice type)
{
    type = slice_take_until(&type, ';');
    return slice_is(type, "application/grpc") || slice_is(type, "application/grpc+proto");
}

static void set_text(struct buffer *text, struct slice value)
{
    text->size = 0;
    buffer_add_slice(text, value);
}

static enum rpc_library library_of(struct slice agent)
{
    if (memmem(agent.data, agent.size, "grpc-go/", strlen("grpc-go/"))) return RPC_LIBRARY_GO;
    if (memmem(agent.data, agent.size, "grpc-c++/", strlen("grpc-c++/"))) return RPC_LIBRARY_CPP;
    if (memmem(agent.data, agent.size, "grpc-java-", strlen("grpc-java-"))) return RPC_LIBRARY_JAVA;
    if (memmem(agent.data, agent.size, "grpc-node-js/", strlen("grpc-node-js/"))) return RPC_LIBRARY_NODE;
    return RPC_LIBRARY_OTHER;
}

void grpc_head_add(struct grpc_head *head, struct slice name, struct slice value)
{
    head->size += name.size + value.size + HEADER_OVERHEAD;
    if (head->size > GRPC_HEADERS_MAX) return;
    if (slice_is(name, ":path")) {
        set_text(&head->target, value);
        head->method = rpc_method_find(value, &head->error);
    } else if (slice_is(name, ":method")) {
        set_text(&head->verb, value);
    } else if (slice_is(name, ":authority") || (slice_is(name, "host") && !head->authority.size)) {
        set_text(&head->authority, value);
    } else if (slice_is(name, "content-type")) {
        head->grpc_content = is_protobuf(value);
    } else if (slice_is(name, "grpc-timeout")) {
        head->timeout_ms = parse_timeout(value);
        if (!head->timeout_ms) head->error = RPC_STATUS(INTERNAL, "coordd: malformed grpc-timeout header");
    } else if (slice_is(name, "user-agent")) {
        head->library = library_of(value);
    } else if (slice_is(name, "grpc-encoding")) {
        head->gzip = slice_is(value, "gzip");
    } else if (slice_is(name, "hasleader") || slice_is(name, "grpc-metadata-hasleader")) {
        head->require_leader = slice_is(value, "true");
    } else if (slice_is(name, "traceparent")) {
        set_text(&head->trace, value);
    } else if (slice_is(name, "token") && !head->has_etcd_token) {
        head->has_etcd_token = true; /* As in etcd, the first one counts and takes precedence. */
        set_text(&head->token, value);
    } else if (slice_is(name, "authorization") && !head->has_etcd_token) {
        set_text(&head->token, value);
    } else if (slice_is(name, "origin")) {
        set_text(&head->origin, value);
    } else if (slice_is(name, "sec-fetch-site")) {
        set_text(&head->site, value);
    }
}

void grpc_head_finish(struct grpc_head *head)
{
    if (head->size > GRPC_HEADERS_MAX)
        head->error = RPC_STATUS(RESOURCE_EXHAUSTED, "coordd: the request's metadata exceeds 32 KiB");
    else if (!slice_is(buffer_slice(&head->verb), "POST") || !head->target.size)
        head->error = RPC_STATUS(INVALID_ARGUMENT, "coordd: a gRPC request must be a POST with a path");
    if (head->origin.size) head->grpc_content = false;
}
