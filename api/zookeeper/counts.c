/* See counts.h. */
#include "api/zookeeper/counts.h"

#include "api/metrics/figures.h"
#include "api/zookeeper/codes.h"
#include "base/min_max.h"

#include <inttypes.h>

static const struct {
    int32_t opcode;
    const char *name;
} types[] = {
    {ZK_GET_DATA, "getData"},
    {ZK_EXISTS, "exists"},
    {ZK_SET_DATA, "setData"},
    {ZK_CREATE, "create"},
    {ZK_CREATE2, "create2"},
    {ZK_DELETE, "delete"},
    {ZK_GET_CHILDREN, "getChildren"},
    {ZK_GET_CHILDREN2, "getChildren2"},
    {ZK_PING, "ping"},
    {ZK_MULTI, "multi"},
    {ZK_MULTI_READ, "multiRead"},
    {ZK_SYNC, "sync"},
    {ZK_CREATE_CONTAINER, "createContainer"},
    {ZK_CREATE_TTL, "createTTL"},
    {ZK_GET_ACL, "getACL"},
    {ZK_SET_ACL, "setACL"},
    {ZK_GET_EPHEMERALS, "getEphemerals"},
    {ZK_COUNT_DESCENDANTS, "getAllChildrenNumber"},
    {ZK_ADD_WATCH, "addWatch"},
    {ZK_SET_WATCHES, "setWatches"},
    {ZK_CHECK_WATCHES, "checkWatches"},
    {ZK_REMOVE_WATCHES, "removeWatches"},
    {ZK_AUTH, "auth"},
    {ZK_SASL, "sasl"},
    {ZK_WHO_AM_I, "whoAmI"},
    {ZK_CLOSE, "closeSession"},
    {ZK_RECONFIG, "reconfig"},
    {0, "unknown"},
};
_Static_assert(sizeof types / sizeof *types == ZK_REQUEST_TYPES, "one name for each type");

static uint64_t load(const struct zk_counts *counts, size_t count)
{
    return atomic_load_explicit(&counts->of[count], memory_order_relaxed);
}

/* 0 means that nothing has been measured. */
static uint64_t fastest(uint64_t a, uint64_t b)
{
    return a && b ? lesser(a, b) : larger(a, b);
}

static size_t type_of(int32_t opcode)
{
    size_t type = 0;
    while (type < ZK_REQUEST_TYPES - 1 && types[type].opcode != opcode) type++;
    return type;
}

const char *zk_request_type_name(int32_t opcode)
{
    return types[type_of(opcode)].name;
}

void zk_count_reply(struct zk_counts *counts, int32_t opcode, bool failed)
{
    metric_add(&counts->of[ZK_COUNT_REQUESTS + 2 * type_of(opcode) + failed], 1);
    metric_add(&counts->of[ZK_COUNT_REPLIES], 1);
}

void zk_count_run(struct zk_counts *counts, uint64_t duration_us)
{
    metric_add(&counts->of[ZK_COUNT_RUNS], 1);
    metric_add(&counts->of[ZK_COUNT_RUN_US], duration_us);
    metric_set(&counts->of[ZK_COUNT_FASTEST_US], fastest(load(counts, ZK_COUNT_FASTEST_US), duration_us));
    metric_set(&counts->of[ZK_COUNT_SLOWEST_US], larger(load(counts, ZK_COUNT_SLOWEST_US), duration_us));
}

uint64_t zk_counts_total(const struct zk_counts *all, size_t threads, size_t count)
{
    uint64_t total = 0;
    for (size_t i = 0; i < threads; i++) {
        uint64_t value = load(&all[i], count);
        if (count == ZK_COUNT_FASTEST_US)
            total = fastest(total, value);
        else
            total = count == ZK_COUNT_SLOWEST_US ? larger(total, value) : total + value;
    }
    return total;
}

void zk_counts_text(const struct zk_counts *all, size_t threads, struct buffer *out)
{
    static const struct {
        enum zk_count count;
        const char *name, *type, *help;
    } numbers[] = {
        {ZK_COUNT_CONNECTIONS, "zookeeper_connections", "gauge",
         "ZooKeeper sessions that are connected to this node."},
        {ZK_COUNT_WATCHES, "zookeeper_watches", "gauge", "Watches of this node's ZooKeeper clients."},
        {ZK_COUNT_EVENTS, "zookeeper_events_total", "counter", "Watch events sent to ZooKeeper clients."},
    };
    static const char *const endings[ZK_ENDINGS] = {"client", "timeout",        "session", "node",
                                                    "limit",  "authentication", "protocol"};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        figure_head(out, numbers[i].name, numbers[i].type, numbers[i].help);
        buffer_printf(out, "coordd_%s %" PRIu64 "\n", numbers[i].name,
                      zk_counts_total(all, threads, numbers[i].count));
    }
    figure_head(
        out, "zookeeper_disconnects_total", "counter",
        "Closed ZooKeeper connections, by cause: client, timeout, session (it ended or moved), node (it "
        "cannot serve), limit, authentication or protocol.");
    for (size_t i = 0; i < ZK_ENDINGS; i++)
        buffer_printf(out, "coordd_zookeeper_disconnects_total{cause=\"%s\"} %" PRIu64 "\n", endings[i],
                      zk_counts_total(all, threads, ZK_COUNT_ENDINGS + i));
    figure_head(
        out, "zookeeper_requests_total", "counter",
        "Completed ZooKeeper requests, by type and result. Errors include routine ones, such as NoNode.");
    for (size_t i = 0; i < ZK_COUNTS - ZK_COUNT_REQUESTS; i++) {
        uint64_t total = zk_counts_total(all, threads, ZK_COUNT_REQUESTS + i);
        if (total || i == 0)
            buffer_printf(out, "coordd_zookeeper_requests_total{type=\"%s\",result=\"%s\"} %" PRIu64 "\n",
                          types[i / 2].name, i % 2 ? "error" : "ok", total);
    }
}
