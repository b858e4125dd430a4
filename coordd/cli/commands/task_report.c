#include "coordd/cli/commands/task_report.h"

#include "base/json_read.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/text.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>

enum { SHORT_TAIL_MAX = 900 }; /* the output in the log, and in an error whose longer form was rejected */

void worker_task_add_path(struct buffer *target, const struct worker_task *task, const char *action)
{
    target_add(target, "/v1/queues/%s/tasks/%s/", task->queue, task->id);
    target_add(target, "%s?token=%s", action, task->token);
}

enum report_status { REPORT_OK, REPORT_REJECTED, REPORT_FAILED };

/* Reports how the task ended. A completion or failure is retried without a time limit, because a claim
 * does not expire while the cluster has no leader. REPORT_OK also covers a task that this worker no longer
 * owns. */
static enum report_status report_task(struct task_report *report, const char *action, struct slice body,
                                      char reason[1024])
{
    struct response response = {0};
    struct buffer target = {0};
    worker_task_add_path(&target, report->task, action);
    struct request request = {.method = "POST", .target = target_text(&target), .body = body};
    client_lease_set_timeouts(&report->run->lease, &request);
    if (strcmp(action, "release") != 0) request.until_ms = UINT64_MAX;
    bool done = client_send(report->client, &request, &response);
    bool ended = response.status == 404 || response.status == 410 || response.other_cluster;
    enum report_status status = done || ended                                     ? REPORT_OK
                                : response.status >= 400 && response.status < 500 ? REPORT_REJECTED
                                                                                  : REPORT_FAILED;
    snprintf(reason, 1024, "%s", response.reason);
    if (!done) cli_message(report->run->args, "cannot %s task %s: %s", action, report->task->id, reason);
    response_free(&response);
    buffer_free(&target);
    return status;
}

static enum report_status send_error(struct task_report *report, const char *error)
{
    char reason[1024];
    json_t *fields = json_pack("{s:s}", "error", error);
    if (report->permanent) json_object_set_new(fields, "permanent", json_true());
    char *body = json_dumps(fields, JSON_COMPACT);
    enum report_status status = report_task(report, "fail", slice_text(body), reason);
    free(body);
    json_decref(fields);
    return status;
}

/* Fails the task with `error`. The log gets `brief`, and so does the cluster if a proxy rejects the longer form. */
static bool fail(struct task_report *report, const char *error, const char *brief)
{
    cli_message(report->run->args, "task %s failed: %s", report->task->id, brief);
    enum report_status status = send_error(report, error);
    if (status == REPORT_REJECTED && strcmp(error, brief) != 0) {
        cli_message(report->run->args, "task %s: retrying with a shorter error", report->task->id);
        status = send_error(report, brief);
    }
    return status == REPORT_OK;
}

/* Builds a string of `cause` and the last `max` bytes of the command's output. */
static const char *describe_failure(struct buffer *error, const struct task_report *report, const char *cause,
                                    size_t max)
{
    struct slice tail = buffer_slice(report->run->output_tail);
    if (tail.size > max) tail = slice_skip(tail, tail.size - max);
    bool truncated = report->run->output->size > tail.size;
    while (truncated && tail.size && (*tail.data & 0xc0) == 0x80) tail = slice_skip(tail, 1);
    while (tail.size && isspace(tail.data[tail.size - 1])) tail.size--;
    buffer_printf(error, "%s%s%s", cause, tail.size && *cause ? "; output: " : "",
                  tail.size && truncated ? "..." : "");
    text_add_printable(error, tail);
    buffer_add_byte(error, 0);
    return (const char *)error->data;
}

static bool fail_with_output(struct task_report *report, const char *cause)
{
    struct buffer error = {0}, brief = {0};
    bool reported = fail(report, describe_failure(&error, report, cause, RUN_TAIL_MAX),
                         describe_failure(&brief, report, cause, SHORT_TAIL_MAX));
    buffer_free(&error);
    buffer_free(&brief);
    return reported;
}

/* Returns the output as a JSON string, or as null if it is empty. Invalid or oversized output is repaired
 * or truncated, because a finished task must not run again just because of what it printed. */
static char *text_result(const struct task_report *report, bool *truncated)
{
    struct buffer fitted = {0}, whole = {0};
    struct slice text = buffer_slice(report->run->output);
    if (text.size && text.size <= TASK_RESULT_MAX && text.data[text.size - 1] == '\n') text.size--;
    if (!text.size) return strdup("null");
    if (!text_fit(&fitted, text, TASK_RESULT_MAX))
        cli_message(
            report->run->args,
            "task %s: the output was truncated or repaired, because a result is at most 64 KiB of UTF-8",
            report->task->id);
    text_fit(&whole, text, SIZE_MAX);
    *truncated = fitted.size < whole.size;
    buffer_free(&whole);
    json_t *string = json_stringn((const char *)fitted.data, fitted.size);
    char *result = json_dumps(string, JSON_ENCODE_ANY);
    json_decref(string);
    buffer_free(&fitted);
    return result;
}

/* Returns a copy of the output, or NULL if it is not valid JSON or is too long. */
static char *json_result(struct slice output)
{
    struct arena arena = {0};
    struct json_fault fault;
    bool valid = output.size <= TASK_RESULT_MAX && json_check(output, &arena, &fault);
    arena_free(&arena);
    return valid ? strndup((const char *)output.data, output.size) : NULL;
}

static enum report_status send_result(struct task_report *report, const char *result, bool truncated,
                                      char reason[1024])
{
    struct buffer body = {0};
    buffer_printf(&body, "{\"result\":%s%s}", result, truncated ? ",\"result_truncated\":true" : "");
    enum report_status status = report_task(report, "complete", buffer_slice(&body), reason);
    buffer_free(&body);
    return status;
}

static bool complete(struct task_report *report)
{
    char reason[1024];
    const struct buffer *output = report->run->output;
    bool truncated = false;
    char *result = report->run->args->json && output->size ? json_result(buffer_slice(output))
                                                           : text_result(report, &truncated);
    if (!result) return fail_with_output(report, "the output is not valid JSON or exceeds 64 KiB");
    enum report_status status = send_result(report, result, truncated, reason);
    if (status == REPORT_REJECTED && truncated) { /* A cluster below level 11 cannot store the mark. */
        cli_message(report->run->args, "task %s: retrying without result_truncated", report->task->id);
        status = send_result(report, result, false, reason);
    }
    free(result);
    return status == REPORT_REJECTED ? fail(report, reason, reason) : status == REPORT_OK;
}

static bool finish_at_limit(struct task_report *report)
{
    const struct worker_task *task = report->task;
    char reason[1024], body[64];
    cli_message(report->run->args, "task %s: stopped the %s because the task's %s was about to expire",
                task->id, report->run->args->pipe ? "program" : "command",
                task->is_deadline ? "deadline" : "timeout");
    /* A timeout must count as an attempt, or a task that hangs would be retried forever. */
    if (!task->is_deadline) return false;
    /* The delay keeps the task from starting again before the deadline ends it. */
    snprintf(body, sizeof body, "{\"delay\":\"%llums\"}", (unsigned long long)task->length_ms);
    return report_task(report, "release", slice_text(body), reason) == REPORT_OK;
}

bool task_report_result(struct task_report *report, const struct run_result *result)
{
    char reason[1024];
    if (result->lost && boot_ms() >= run_timeout_stop_ms(report->run)) return finish_at_limit(report);
    if (result->lost && !result->malformed) {
        snprintf(reason, sizeof reason, "task %s", report->task->id);
        run_report_loss(report->run, result, reason);
    }
    bool interrupted = result->interrupted && result->answer != PIPE_PERMANENT;
    bool unused = result->error || result->answer == PIPE_UNREAD || result->malformed;
    if (unused || result->lost || result->orphaned || interrupted)
        return report_task(report, "release", (struct slice){0}, reason) == REPORT_OK;
    if (result->status == 0) return complete(report);
    report->permanent = result->answer == PIPE_PERMANENT;
    if (result->answer == PIPE_CLOSED) return fail_with_output(report, "the program ended without an answer");
    if (report->run->args->pipe)
        return fail_with_output(report, report->run->output->size ? "" : "no error was given");
    signals_describe_status(result->status, reason, sizeof reason);
    return fail_with_output(report, reason);
}

void task_report_error(struct task_report *report, const char *error)
{
    fail(report, error, error);
}
