#include "coordd/cli/commands/task_report.h"

#include "base/json_read.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/supervision/waiting.h"
#include "coordd/cli/text.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>

enum { SHORT_TAIL_MAX = 900 }; /* the output in the log, and in an error whose longer form was rejected */

const json_t *worker_task_in(const struct response *claim)
{
    return json_array_get(json_object_get(claim->json, "tasks"), 0);
}

static uint64_t number_of(const json_t *task, const char *field)
{
    return (uint64_t)json_integer_value(json_object_get(task, field));
}

/* A cluster of 0.10.0 reports only the timeout, and no ends_in_ms. */
struct worker_task worker_task_read(const struct response *claim)
{
    const json_t *fields = worker_task_in(claim);
    uint64_t timeout_ms = number_of(fields, "timeout_ms"), ends_in_ms = number_of(fields, "ends_in_ms");
    struct worker_task task = {.queue = response_string(claim, "queue"),
                               .length_ms = ends_in_ms ? ends_in_ms : timeout_ms,
                               .received_ms = boot_ms()};
    task.is_deadline = json_is_string(json_object_get(fields, "deadline")) && task.length_ms != timeout_ms;
    snprintf(task.id, sizeof task.id, "%s", json_string_value(json_object_get(fields, "id")));
    snprintf(task.token, sizeof task.token, "%llu", (unsigned long long)number_of(fields, "token"));
    const char *nominal = json_string_value(json_object_get(fields, "nominal"));
    snprintf(task.nominal, sizeof task.nominal, "%s", nominal ? nominal : "");
    return task;
}

void worker_task_add_path(struct buffer *target, const struct worker_task *task, const char *action)
{
    target_add(target, "/v1/queues/%s/tasks/%s/", task->queue, task->id);
    target_add(target, "%s?token=%s", action, task->token);
}

/* --- requests --- */

/* REPORT_OK also covers a task that this worker no longer owns. */
enum report_status { REPORT_OK, REPORT_REJECTED, REPORT_FAILED };

/* A request to queue.next, which may be sent twice. */
struct combined {
    struct buffer target, body;
    struct idempotency_key key;
};

static void build_combined(struct combined *combined, const struct task_report *report, const char *action,
                           struct slice fields)
{
    const struct worker_task *task = report->task;
    struct slice inside = json_inside(fields), claim = json_inside(report->next_claim);
    target_add(&combined->target, "/v1/queues/%s/next", task->queue);
    buffer_printf(&combined->body,
                  "{\"%s\":[{\"id\":\"%s\",\"token\":%s,%.*s}],\"claim\":{\"lease\":\"%s\",%.*s}}",
                  strcmp(action, "complete") == 0 ? "done" : "failed", task->id, task->token,
                  SLICE_ARGS(inside), report->run->lease.id, SLICE_ARGS(claim));
}

/* Returns true if the report has been recorded. The first sending retries only briefly, because the claim may be the
 * obstacle, and the report must arrive before the lease expires. */
static bool send_combined(struct task_report *report, struct combined *combined)
{
    struct response *response = &report->next;
    struct request request = {.method = "POST",
                              .target = target_text(&combined->target),
                              .body = buffer_slice(&combined->body),
                              .key = &combined->key};
    if (!combined->key.attempts) {
        client_lease_set_timeouts(&report->run->lease, &request);
        report->next_asked_ms = boot_ms();
        request.until_ms = report->next_asked_ms + request.attempt_ms;
    }
    if (client_send(report->client, &request, response))
        report->has_unknown_claim = response_is_truncated(response) || !response->json;
    else
        report->has_unknown_claim |= response->maybe_applied || response->status == 500;
    const json_t *finished = json_array_get(json_object_get(response->json, "finished"), 0);
    const char *code = json_string_value(json_object_get(finished, "code"));
    bool recorded = code && (strcmp(code, "done") == 0 || strcmp(code, "failed") == 0);
    if (report->has_unknown_claim || !worker_task_in(response)) response_free(response);
    return recorded;
}

/* A completion or failure is retried without a time limit, because a claim does not expire while the cluster has no
 * leader. */
static bool send_alone(struct task_report *report, const char *action, struct slice fields,
                       struct response *response)
{
    struct buffer target = {0};
    worker_task_add_path(&target, report->task, action);
    struct request request = {.method = "POST", .target = target_text(&target), .body = fields};
    client_lease_set_timeouts(&report->run->lease, &request);
    if (strcmp(action, "release") != 0) request.until_ms = UINT64_MAX;
    bool recorded = client_send(report->client, &request, response);
    buffer_free(&target);
    return recorded;
}

static enum report_status status_of_failure(const struct response *response)
{
    if (response->status == 404 || response->status == 410 || response->other_cluster) return REPORT_OK;
    return response->status >= 400 && response->status < 500 ? REPORT_REJECTED : REPORT_FAILED;
}

/* Only the first completion or failure carries the claim. If that request does not record it, it is repeated alone,
 * which also gives the reason. After an unknown outcome, the stored response then shows what was claimed. */
static enum report_status report_task(struct task_report *report, const char *action, struct slice fields,
                                      char reason[1024])
{
    struct combined combined = {0};
    struct response alone = {0};
    bool claims = report->next_claim.size && strcmp(action, "release") != 0;
    if (claims) build_combined(&combined, report, action, fields);
    report->next_claim.size = 0;
    bool recorded =
        (claims && send_combined(report, &combined)) || send_alone(report, action, fields, &alone);
    enum report_status status = recorded ? REPORT_OK : status_of_failure(&alone);
    if (claims && report->has_unknown_claim && alone.status &&
        boot_ms() < combined.key.created_ms + KEY_AGE_MAX_MS)
        recorded |= send_combined(report, &combined);
    snprintf(reason, 1024, "%s", alone.reason);
    if (!recorded) cli_message(report->run->args, "cannot %s task %s: %s", action, report->task->id, reason);
    response_free(&alone);
    buffer_free(&combined.target);
    buffer_free(&combined.body);
    return recorded ? REPORT_OK : status;
}

static bool release(struct task_report *report, struct slice fields)
{
    char reason[1024];
    return report_task(report, "release", fields, reason) == REPORT_OK;
}

/* --- outcomes --- */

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
    char body[64];
    cli_message(report->run->args, "task %s: stopped the %s because the task's %s was about to expire",
                task->id, report->run->args->pipe ? "program" : "command",
                task->is_deadline ? "deadline" : "timeout");
    /* A timeout must count as an attempt, or a task that hangs would be retried forever. */
    if (!task->is_deadline) return false;
    /* The delay keeps the task from starting again before the deadline ends it. */
    snprintf(body, sizeof body, "{\"delay\":\"%llums\"}", (unsigned long long)task->length_ms);
    return release(report, slice_text(body));
}

static bool send_outcome(struct task_report *report, const struct run_result *result)
{
    char reason[1024];
    if (result->lost && boot_ms() >= run_timeout_stop_ms(report->run)) return finish_at_limit(report);
    if (result->lost && !result->malformed) {
        snprintf(reason, sizeof reason, "task %s", report->task->id);
        run_report_loss(report->run, result, reason);
    }
    bool interrupted = result->interrupted && result->answer != PIPE_PERMANENT;
    bool unused = result->error || result->answer == PIPE_UNREAD || result->malformed;
    if (unused || result->lost || result->orphaned || interrupted) return release(report, (struct slice){0});
    if (result->status == 0) return complete(report);
    report->permanent = result->answer == PIPE_PERMANENT;
    if (result->answer == PIPE_CLOSED) return fail_with_output(report, "the program ended without an answer");
    if (report->run->args->pipe)
        return fail_with_output(report, report->run->output->size ? "" : "no error was given");
    signals_describe_status(result->status, reason, sizeof reason);
    return fail_with_output(report, reason);
}

/* Renewals would keep an unknown task claimed forever. A supervisor that was killed may have claimed one too. */
bool task_report_result(struct task_report *report, const struct run_result *result)
{
    report->has_unknown_claim = result->orphaned && !result->lost;
    if (!send_outcome(report, result)) return false;
    if (report->has_unknown_claim) client_lease_revoke(&report->run->lease, report->client);
    return !report->has_unknown_claim;
}

void task_report_unused(struct task_report *report)
{
    release(report, (struct slice){0});
}

void task_report_error(struct task_report *report, const char *error)
{
    fail(report, error, error);
}
