/* Reports how a task of `coordd work` has ended, and claims the next task in the same request. */
#ifndef COORDD_CLI_TASK_REPORT_H
#define COORDD_CLI_TASK_REPORT_H

#include "coordd/cli/supervision/run.h"

enum { TASK_RESULT_MAX = 65536 };

struct worker_task {
    const char *queue;
    char id[24], token[24];
    char nominal[40];     /* the time for which a schedule created the task, or "" */
    uint64_t length_ms;   /* how long the claim can last at most, or 0 */
    bool is_deadline;     /* The task's deadline sets that length, and not its timeout. */
    uint64_t received_ms; /* when the claim was read, which is the latest time at which the attempt began */
    uint64_t limit_ms;    /* the task's timeout or deadline does not end the attempt before this time */
};

struct task_report {
    struct run *run;
    struct client *client;
    const struct worker_task *task;
    struct slice next_claim; /* the JSON arguments of that claim, without the lease; empty: claim nothing */
    struct response next;    /* It receives the response if a task was claimed. The caller frees it. */
    uint64_t next_asked_ms;  /* That claim has not begun before this time. */
    /* Internal state: */
    bool has_unknown_claim; /* A task may be attached to the lease without this worker's knowledge. */
    bool permanent;         /* The task's failure must not be retried. */
};

/* Returns the first task in the response to a claim, or NULL. */
const struct json_t *worker_task_in(const struct response *claim);
/* Reads that task. Its queue points into the response. */
struct worker_task worker_task_read(const struct response *claim);
void worker_task_add_path(struct buffer *target, const struct worker_task *task, const char *action);
/* Completes, fails or releases the task. Returns false if the lease must not be used again. */
bool task_report_result(struct task_report *report, const struct run_result *result);
/* These end a task that has not run. */
void task_report_unused(struct task_report *report);
void task_report_error(struct task_report *report, const char *error);

#endif
