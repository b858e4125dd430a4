/* See port_problems.h. */
#include "coordd/node/request/access/port_problems.h"

#include "coordd/node/context.h"
#include "coordd/process/log.h"

void port_problems_backup_denied(struct node *node)
{
    node->request.port_problems.backups_denied_ms = node_read_time_ms(node);
}

static void log_change(struct node *node, const struct access_gap *gap)
{
    unsigned *logged = &node->request.port_problems.logged[gap->port];
    if (gap->withheld & ~*logged)
        LOG(WARN, "denying requests without credentials",
            {"why", (const char *)access_gap_describe(gap, gap->withheld & ~*logged, &node->turn).data});
    *logged = gap->withheld;
}

/* A job that has taken backups without credentials fails from now on, so the problem does not wait for its next run. */
static void report_backups(struct node *node, struct symptom_report *report, uint64_t last_backup_ms)
{
    const struct open_ports *ports = &node->request.open_ports;
    struct port_problems *problems = &node->request.port_problems;
    const struct access_gap *gap = &ports->gaps[ports->gaps[PORT_HTTP].withheld ? PORT_HTTP : PORT_ETCD];
    if (gap->withheld && problems->served_backups && last_backup_ms) port_problems_backup_denied(node);
    problems->served_backups = !gap->withheld && !gap->undecided && ports->facts.anonymous_backups;
    if (gap->withheld && problems->backups_denied_ms > last_backup_ms)
        SYMPTOM(report, &node->turn, FINDING_BACKUP_DENIED, "denies backups without credentials: %s.",
                (const char *)access_gap_describe(gap, DATA_ALL, &node->turn).data);
}

void port_problems_report(struct node *node, struct symptom_report *report, uint64_t last_backup_ms)
{
    const struct open_ports *ports = &node->request.open_ports;
    if (!node->view.ready)
        return; /* A node that is catching up may not know yet that access control is on. */
    for (const struct access_gap *gap = ports->gaps; gap < ports->gaps + CLIENT_PORTS; gap++) {
        log_change(node, gap);
        if (gap->closure)
            SYMPTOM(report, &node->turn, FINDING_PORT_CLOSED, "rejects clients without credentials: %s.",
                    (const char *)access_gap_describe(gap, DATA_ALL, &node->turn).data);
    }
    report_backups(node, report, last_backup_ms);
}
