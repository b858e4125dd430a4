/* See crowd.h. */
#include "api/server/crowd.h"

#include "api/server/server.h"
#include "base/min_max.h"

enum {
    PLAIN_US = 1000, /* the time that is allowed for moving one connection */
    SECURE_US = 1250,
    RECONNECT_MIN_MS = 500, /* The clients' ordinary jitter already covers this much. */
    RECONNECT_MAX_MS = 25 * 1000,
    RELAXED_INTERVAL_MS = 1000,
};

void crowd_add(struct connection *connection, bool secure)
{
    connection->reconnect_us = secure ? SECURE_US : PLAIN_US;
    connection->loop->api->reconnect_us += connection->reconnect_us;
}

void crowd_remove(const struct connection *connection)
{
    connection->loop->api->reconnect_us -= connection->reconnect_us;
}

uint64_t crowd_reconnect_ms(const struct api *api)
{
    uint64_t ms = atomic_load_explicit(&api->reconnect_us, memory_order_relaxed) / 1000;
    return ms < RECONNECT_MIN_MS ? 0 : lesser(ms, RECONNECT_MAX_MS);
}

/* A client that has just connected, or that renews frequently, may have no time to spare. */
bool crowd_note_renewals(struct connection *connection)
{
    uint64_t previous_ms = connection->renewed_ms;
    connection->renewed_ms = loop_now_ms(connection->loop);
    return previous_ms && connection->renewed_ms >= previous_ms + RELAXED_INTERVAL_MS &&
           crowd_reconnect_ms(connection->loop->api);
}
