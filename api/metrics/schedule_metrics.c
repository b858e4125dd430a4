/* How many schedules there are, and what their times came to. */
#include "api/metrics/figures.h"
#include "coord/primitive/schedule/schedule.h"

struct schedules {
    uint64_t count, runs[RUN_OUTCOMES]; /* by enum run_outcome - 1 */
};

static void count(struct figures_kept *kept, const struct event *event)
{
    struct schedules *schedules = kept->all;
    uint64_t outcome = record_number(event->shape, event->data, "outcome");
    uint64_t times = record_number(event->shape, event->data, "count");
    if (outcome && outcome <= RUN_OUTCOMES) schedules->runs[outcome - 1] += times ? times : 1;
}

static void look(struct figures_kept *kept, struct rows *rows)
{
    uint64_t count = schedule_count(rows);
    pthread_mutex_lock(&kept->mutex);
    ((struct schedules *)kept->all)->count = count;
    pthread_mutex_unlock(&kept->mutex);
}

static const struct figure all[] = {
    {"schedules", "Number of schedules.", .offset = offsetof(struct schedules, count)},
    {"schedule_runs_total", "Scheduled times that this node has applied, by result.",
     .offset = offsetof(struct schedules, runs), .count = RUN_OUTCOMES, .label = "outcome",
     .values = run_outcome_choices},
    {0},
};

const struct figures_kind schedule_figures = {
    .primitive = SCHEDULE_CODE,
    .all_size = sizeof(struct schedules),
    .all = all,
    .count = count,
    .look = look,
};
