/* The totals of znodes and ZooKeeper sessions. */
#include "api/metrics/figures.h"
#include "coord/primitive/znode/znode_transfer.h"

struct znodes {
    struct znode_totals totals;
    uint64_t events[ZNODE_SESSION_ENDED];
};

static void count(struct figures_kept *kept, const struct event *event)
{
    ((struct znodes *)kept->all)->events[event->kind->code - 1]++;
}

static void look(struct figures_kept *kept, struct rows *rows)
{
    struct znode_totals totals = znode_totals_of(rows);
    pthread_mutex_lock(&kept->mutex);
    ((struct znodes *)kept->all)->totals = totals;
    pthread_mutex_unlock(&kept->mutex);
}

static const struct figure all[] = {
    {"znodes", "Number of znodes.", .offset = offsetof(struct znodes, totals.znodes)},
    {"znodes_ephemeral", "Number of ephemeral znodes.", .offset = offsetof(struct znodes, totals.ephemerals)},
    {"znode_data_bytes", "Total size of the data of all znodes.",
     .offset = offsetof(struct znodes, totals.data_bytes)},
    {"znode_sessions", "Open ZooKeeper sessions in the cluster.",
     .offset = offsetof(struct znodes, totals.sessions)},
    {"znode_events_total",
     "Changes of znodes and ZooKeeper sessions that this node has applied, by event type.",
     .offset = offsetof(struct znodes, events), .count = ZNODE_SESSION_ENDED, .label = "event",
     .events = znode_events},
    {0},
};

const struct figures_kind znode_figures = {
    .primitive = ZNODE_CODE,
    .all_size = sizeof(struct znodes),
    .all = all,
    .count = count,
    .look = look,
};
