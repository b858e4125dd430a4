/* See keepalive.h. */
#include "api/zookeeper/keepalive.h"

#include "base/min_max.h"

static bool is_recent(const struct zk_keepalive *keepalive, uint64_t now_ms)
{
    return now_ms < keepalive->confirmed_ms + keepalive->timeout_ms / 3;
}

uint64_t zk_keepalive_end_ms(const struct zk_keepalive *keepalive)
{
    enum { NOTICE_MAX_MS = 250 };
    return keepalive->confirmed_ms + keepalive->timeout_ms -
           lesser(keepalive->timeout_ms / 20, NOTICE_MAX_MS);
}

bool zk_keepalive_may_send(const struct zk_keepalive *keepalive, uint64_t now_ms)
{
    if (keepalive->active || keepalive->began_ms) return is_recent(keepalive, now_ms);
    return now_ms < zk_keepalive_end_ms(keepalive);
}

/* A busy connection renews twice as often as it must, so that it never has to stop sending. */
uint64_t zk_keepalive_due_ms(const struct zk_keepalive *keepalive)
{
    if (keepalive->began_ms || !keepalive->active) return UINT64_MAX;
    if (keepalive->new_pings) return keepalive->retry_ms;
    return larger(keepalive->retry_ms, keepalive->confirmed_ms + keepalive->timeout_ms / 6);
}

void zk_keepalive_ping(struct zk_keepalive *keepalive)
{
    keepalive->active = true;
    keepalive->new_pings++;
}

void zk_keepalive_begin(struct zk_keepalive *keepalive, uint64_t now_ms)
{
    keepalive->began_ms = now_ms;
    keepalive->active = false;
    keepalive->covered_pings = keepalive->new_pings;
    keepalive->new_pings = 0;
}

/* A slow renewal is repeated. Its late reply would make the client trust the session for longer than it lasts. */
void zk_keepalive_confirm(struct zk_keepalive *keepalive, uint64_t now_ms)
{
    keepalive->confirmed_ms = keepalive->began_ms;
    keepalive->confirmed_pings += keepalive->covered_pings;
    keepalive->began_ms = keepalive->covered_pings = 0;
    if (!is_recent(keepalive, now_ms)) keepalive->active = true;
}

void zk_keepalive_fail(struct zk_keepalive *keepalive, uint64_t retry_ms)
{
    keepalive->new_pings += keepalive->covered_pings;
    keepalive->began_ms = keepalive->covered_pings = 0;
    keepalive->active = true;
    keepalive->retry_ms = retry_ms;
}
