/* Ends a connection when its client's certificate expires. A client that has renewed its certificate can only
 * present it on a new connection.
 *
 * Waiting requests and streams end immediately. Other requests in flight get their responses, because they may
 * have taken effect, and no further request is accepted. */
#include "api/server/server_internal.h"

#include "api/call/clock_ns.h"
#include "api/call/certificate.h"

enum { RECHECK_MS = 60 * 1000 }; /* The wall clock may be set while the timer runs. */

static uint64_t remaining_ms(const struct connection *connection)
{
    uint64_t now_ms = clock_ns(CLOCK_REALTIME) / 1000000;
    return connection->certificate_ends_ms > now_ms ? connection->certificate_ends_ms - now_ms : 0;
}

static void check_after(struct connection *connection, uint64_t ms)
{
    struct loop *loop = connection->loop;
    heap_set(&loop->certificates, &connection->certificate_check,
             loop_now_ms(loop) + (ms < RECHECK_MS ? ms : RECHECK_MS));
}

void secure_watch_expiry(struct connection *connection, const SSL *tls)
{
    connection->certificate_ends_ms = certificate_chain_end_ms(SSL_get0_verified_chain(tls));
    check_after(connection, remaining_ms(connection));
}

void secure_expire(struct loop *loop)
{
    uint64_t now_ms = loop_now_ms(loop);
    const struct front_end *affected[API_PORTS_MAX] = {0};
    for (struct timer *first; (first = heap_first(&loop->certificates)) && first->at_ms <= now_ms;) {
        struct connection *connection = CONTAINER_OF(first, struct connection, certificate_check);
        uint64_t ms = remaining_ms(connection);
        heap_remove(&loop->certificates, first);
        if (ms) {
            check_after(connection, ms);
        } else {
            affected[connection->port - loop->api->ports] = connection->port->front_end;
            connection->client.certificate_expired = true;
            DRIVE(connection, certificate_expired);
        }
    }
    for (size_t i = 0; i < API_PORTS_MAX; i++)
        if (affected[i] && affected[i]->certificates_expired) affected[i]->certificates_expired();
}
