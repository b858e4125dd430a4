/* See roster.h. */
#include "api/zookeeper/roster.h"

#include "api/call/boottime.h"
#include "api/call/clock_ns.h"
#include "api/zookeeper/counts.h"
#include "base/min_max.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

static void write_address(const struct connection *connection, char text[ZK_ADDRESS_SIZE])
{
    struct arena arena = {0};
    struct sockaddr_storage peer = {0};
    struct slice host = connection_address(&connection->client, &arena);
    bool is_ipv6 = host.size && memchr(host.data, ':', host.size);
    h2o_socket_getpeername(connection->socket, (struct sockaddr *)&peer);
    snprintf(text, ZK_ADDRESS_SIZE, is_ipv6 ? "[%.*s]:%d" : "%.*s:%d", SLICE_ARGS(host),
             h2o_socket_getport((struct sockaddr *)&peer));
    arena_free(&arena);
}

void zk_roster_join(struct zk_roster *roster, struct zk_roster_entry *entry,
                    const struct connection *connection, const struct znode_connected *session)
{
    write_address(connection, entry->address);
    entry->session = session->session;
    entry->timeout_ms = session->timeout_ms;
    entry->joined_ms = loop_now_ms(connection->loop);
    metric_set(&entry->last_reply_ms, entry->joined_ms);
    pthread_mutex_lock(&roster->mutex);
    CHAIN_APPEND(&roster->entries, entry, link);
    pthread_mutex_unlock(&roster->mutex);
}

void zk_roster_leave(struct zk_roster *roster, struct zk_roster_entry *entry)
{
    if (!entry->session) return;
    pthread_mutex_lock(&roster->mutex);
    CHAIN_REMOVE(&roster->entries, entry, link);
    pthread_mutex_unlock(&roster->mutex);
    entry->session = 0;
}

void zk_roster_count_reply(struct zk_roster_entry *entry, const struct zk_request *request, uint64_t now_ms)
{
    metric_add(&entry->replies, 1);
    metric_set(&entry->last_opcode, (uint32_t)request->opcode);
    metric_set(&entry->last_reply_ms, now_ms);
    if (request->xid >= 0) metric_set(&entry->last_xid, (uint64_t)request->xid);
    if (request->reply.zxid) metric_set(&entry->last_zxid, request->reply.zxid);
}

void zk_roster_count_run(struct zk_roster_entry *entry, uint64_t duration_us)
{
    if (!entry->runs || duration_us < entry->fastest_us) metric_set(&entry->fastest_us, duration_us);
    if (duration_us > entry->slowest_us) metric_set(&entry->slowest_us, duration_us);
    metric_set(&entry->last_us, duration_us);
    metric_add(&entry->total_us, duration_us);
    metric_add(&entry->runs, 1);
}

/* `sent` includes the response that opened the session. `boot_ms` converts the times to Unix time. */
static void write_entry(const struct zk_roster_entry *entry, uint64_t boot_ms, struct buffer *out)
{
    enum { LETTERS = 4 };
    const char *type = entry->replies ? zk_request_type_name((int32_t)entry->last_opcode) : "session";
    buffer_printf(out,
                  " /%s[1](queued=%" PRIu64 ",recved=%" PRIu64 ",sent=%" PRIu64 ",sid=0x%" PRIx64 ",lop=",
                  entry->address, entry->outstanding, entry->received, 1 + entry->replies + entry->events,
                  entry->session);
    for (size_t i = 0; i < LETTERS; i++) buffer_add_byte(out, (uint8_t)toupper(type[i]));
    buffer_printf(out,
                  ",est=%" PRIu64 ",to=%" PRIu64 ",lcxid=0x%" PRIx64 ",lzxid=0x%" PRIx64 ",lresp=%" PRIu64,
                  boot_ms + entry->joined_ms, entry->timeout_ms, entry->last_xid, entry->last_zxid,
                  boot_ms + entry->last_reply_ms);
    buffer_printf(out, ",llat=%" PRIu64 ",minlat=%" PRIu64 ",avglat=%" PRIu64 ",maxlat=%" PRIu64 ")\n",
                  entry->last_us / 1000, entry->fastest_us / 1000,
                  entry->total_us / larger(entry->runs, 1) / 1000, entry->slowest_us / 1000);
}

void zk_roster_text(struct zk_roster *roster, struct buffer *out)
{
    uint64_t boot_ms = clock_ns(CLOCK_REALTIME) / 1000000 - boottime_ms();
    pthread_mutex_lock(&roster->mutex);
    CHAIN_EACH (entry, &roster->entries, link) write_entry(entry, boot_ms, out);
    pthread_mutex_unlock(&roster->mutex);
}

struct zk_watchers zk_roster_watchers(struct zk_roster *roster)
{
    struct zk_watchers watchers = {0};
    pthread_mutex_lock(&roster->mutex);
    CHAIN_EACH (entry, &roster->entries, link) {
        size_t bytes = entry->watch_bytes;
        watchers.count += bytes > 0;
        if (bytes <= watchers.largest_bytes) continue;
        watchers.largest_bytes = bytes;
        memcpy(watchers.largest_address, entry->address, ZK_ADDRESS_SIZE);
    }
    pthread_mutex_unlock(&roster->mutex);
    return watchers;
}
