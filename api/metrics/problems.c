#include "api/metrics/problems.h"

#include "api/metrics/figures.h"

void problems_text(const struct node_problems *problems, struct buffer *out)
{
    const struct {
        const char *name, *help;
        unsigned long long value;
    } gauges[] = {
        {"queues_oldest_ready_seconds",
         "Longest wait of a ready task in any queue, except for paused queues and dead-letter queues.",
         problems->oldest_ready_ms / 1000},
        {"queues_dead_tasks", "Dead tasks in all queues.", problems->dead_tasks},
        {"last_backup_timestamp_seconds",
         "Unix time at which a member last wrote a backup, or 0 if none is recorded.",
         problems->last_backup_ms / 1000},
    };
    figure_head(out, "problems", "gauge",
                "Problems of the cluster that this node sees, by code. `coordd doctor` describes them.");
    for (size_t code = 0; code < FINDING_CODES; code++)
        buffer_printf(out, "coordd_problems{code=\"%s\",severity=\"%s\"} %llu\n", finding_kinds[code].code,
                      finding_kinds[code].severity, (unsigned long long)problems->counts[code]);
    for (size_t i = 0; i < sizeof gauges / sizeof *gauges; i++) {
        figure_head(out, gauges[i].name, "gauge", gauges[i].help);
        buffer_printf(out, "coordd_%s %llu\n", gauges[i].name, gauges[i].value);
    }
}
