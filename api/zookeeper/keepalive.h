/* Decides when a connection renews its session, and when it may send.
 *
 * While confirmed renewals cover all of a client's input, the lease lasts at least as long as ZooKeeper's session
 * would, so the server sends freely. It disconnects a silent client shortly before the lease can end.
 *
 * Otherwise the client may count on a renewal that never happens. It doubts its session after two thirds of the
 * timeout without any input, so the server then sends only within one third after a confirmed renewal began. */
#ifndef COORDD_API_ZOOKEEPER_KEEPALIVE_H
#define COORDD_API_ZOOKEEPER_KEEPALIVE_H

#include <stdbool.h>
#include <stdint.h>

struct zk_keepalive {
    uint64_t timeout_ms;
    uint64_t confirmed_ms; /* when the last confirmed renewal began */
    uint64_t began_ms;     /* when the renewal in flight began, or 0 */
    uint64_t retry_ms;
    bool active; /* The client has shown that it is alive since the last renewal began. */
    unsigned new_pings, covered_pings,
        confirmed_pings; /* A ping moves on as a renewal begins and succeeds. */
};

bool zk_keepalive_may_send(const struct zk_keepalive *keepalive, uint64_t now_ms);
/* Returns when the connection must end, unless another renewal is confirmed. */
uint64_t zk_keepalive_end_ms(const struct zk_keepalive *keepalive);
/* Returns when the next renewal is due, or UINT64_MAX. */
uint64_t zk_keepalive_due_ms(const struct zk_keepalive *keepalive);
void zk_keepalive_ping(struct zk_keepalive *keepalive);

void zk_keepalive_begin(struct zk_keepalive *keepalive, uint64_t now_ms);
void zk_keepalive_confirm(struct zk_keepalive *keepalive, uint64_t now_ms);
void zk_keepalive_fail(struct zk_keepalive *keepalive, uint64_t retry_ms);

#endif
