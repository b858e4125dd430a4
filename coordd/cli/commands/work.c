/* coordd work: runs a command for each task of some queues. The command gets the payload on standard input,
 * its standard output becomes the result, and its exit status decides whether the task is done or failed. */
#include "base/json_field.h"
#include "base/json_read.h"
#include "coordd/cli/commands/task_inputs.h"
#include "coordd/cli/supervision/run.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/text.h"
#include "coordd/cli/supervision/waiting.h"
#include "coordd/commands.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    RESULT_MAX = 65536,
    DEFAULT_GRACE_MS = 20000, /* the same as in the libraries */
    SHORT_TAIL_MAX = 900      /* the output in the log, and in an error whose longer form was rejected */
};

static const struct usage usage = {
    .name = "work",
    .operands = "QUEUE...",
    .min_operands = 1,
    .max_operands = OPERANDS_MAX - 1,
    .runs_command = true,
    .json = true,
    .text =
        "Claims tasks from the queues one at a time, and runs COMMAND for each with the payload on\n"
        "standard input.\n"
        "If COMMAND exits with 0, the task is completed, and the standard output becomes its result.\n"
        "Otherwise the task fails, and the queue's retry settings apply.\n\n"
        "A string payload arrives without its quotes, null as empty input, and anything else as JSON. The "
        "output is stored as a string without its final line break, truncated to 64 KiB, with invalid UTF-8 "
        "replaced. With --json, both are JSON, and invalid or oversized output fails the task. After a "
        "failure, the task's error has the last 16,000 bytes of standard output, so add 2>&1 to include "
        "standard error. During an outage, the worker keeps trying to report the result.\n\n"
        "COMMAND receives COORD_QUEUE, COORD_TASK, COORD_FENCING_TOKEN and COORD_LEASE.\n"
        "COORD_NOMINAL has the time for which a schedule created the task, and is empty for other tasks.\n"
        "COORD_TASK_FILE names a file with the claimed task as JSON, including its headers and the\n"
        "results of its dependencies. Another user or a container cannot open this path under /proc, so pass "
        "the file on standard input:\n"
        "  sh -c 'exec sudo -u app ./job <\"$COORD_TASK_FILE\"'\n\n"
        "COMMAND is stopped if the task is cancelled or nears its timeout or deadline, or if the claim is "
        "about to expire. The worker then continues. It uses --ttl and ignores the queue's claim_ttl. It "
        "exits with 0 at the limit of --tasks or --wait.\n\n"
        "At SIGTERM, the worker lets COMMAND finish within --grace or until a second signal. It then sends\n"
        "SIGTERM, and SIGKILL 10 seconds later. SIGINT and SIGHUP are forwarded immediately. An interrupted\n"
        "task returns to the queue without using up an attempt, even if COMMAND exits with 0.\n\n"
        "With --pipe, each task is one line of JSON. Answer it with done RESULT, with fail ERROR, or with\n"
        "permanent ERROR to prevent a retry.\n" PIPE_HELP_ASK,
    .options = {
        {"worker", "NAME", "Name that identifies this worker to other clients (default: HOST:PID)", false},
        {"order", "ORDER",
         "With fair, the queues take turns; with strict, earlier ones go first (default: fair)", true},
        {"ttl", "DURATION", "Lease TTL: how long a task stays claimed if this worker dies (default: 15s)",
         true},
        {"wait", "DURATION", "Exit if no task arrives for this long (default: wait indefinitely)", true},
        {"tasks", "N", "Exit after N tasks (default: no limit)", true},
        {"grace", "DURATION", "At SIGTERM, let the running task finish for up to this long (default: 20s)",
         true},
        PIPE_OPTION}};

struct work {
    struct cli_args *args;
    struct waiting waiting;
    const char *queue; /* the queue of the task, which points into the response */
    json_t *task;
    struct buffer task_text; /* the task's raw JSON, with all of its inputs */
    char token[24];
    uint64_t received_ms; /* when the claim was read, which is the latest time at which the attempt began */
    uint64_t limit_ms;    /* the task's timeout or deadline does not end the attempt before this time */
    uint64_t grace_ms;
    bool permanent; /* in the supervisor: the task's failure must not be retried */
    int signal;     /* the termination signal that this process received, or 0 */
};

static bool has_task(const struct response *response)
{
    return json_array_size(json_object_get(response->json, "tasks")) > 0;
}

static const char *task_id(const struct work *work)
{
    return json_string_value(json_object_get(work->task, "id"));
}

static uint64_t task_number(const struct work *work, const char *field)
{
    return (uint64_t)json_integer_value(json_object_get(work->task, field));
}

/* Returns how long the claim can last at most, or 0. A cluster of 0.10.0 reports only the timeout. */
static uint64_t time_limit_ms(const struct work *work)
{
    return task_number(work, task_number(work, "ends_in_ms") ? "ends_in_ms" : "timeout_ms");
}

static bool ends_by_deadline(const struct work *work)
{
    return json_is_string(json_object_get(work->task, "deadline")) &&
           time_limit_ms(work) != task_number(work, "timeout_ms");
}

static bool is_cancelled(const struct response *extended)
{
    return json_is_true(json_object_get(extended->json, "cancel_requested"));
}

static void add_action_path(struct buffer *target, const struct work *work, const char *action)
{
    target_add(target, "/v1/queues/%s/tasks/%s/", work->queue, task_id(work));
    target_add(target, "%s?token=%s", action, work->token);
}

/* The response to a claim may have been delayed, so only a response to `extend` shows when the time limit ends.
 * The 1% allows for clock drift. Returns false if the response does not report the time left. */
static bool read_limit(struct work *work, const struct response *extended)
{
    uint64_t left_ms = response_number(extended, "ends_in_ms");
    if (!left_ms) left_ms = response_number(extended, "timeout_left_ms");
    if (!left_ms) return false;
    work->limit_ms =
        lesser(extended->sent_ms + left_ms - left_ms / 100, work->received_ms + time_limit_ms(work));
    return true;
}

static void set_timeout(struct run *run, const struct work *work)
{
    run->timeout_ms = lesser(time_limit_ms(work), work->limit_ms);
    run->started_ms = work->limit_ms - run->timeout_ms;
    run->is_deadline = ends_by_deadline(work);
}

/* --- in the supervisor --- */

static enum renewal_result extend(struct run *run, struct client *client, uint64_t until_ms)
{
    struct response response = {0};
    struct buffer target = {0};
    add_action_path(&target, run->context, "extend");
    enum renewal_result renewal =
        client_lease_renew(&run->lease, client, target_text(&target), until_ms, &response);
    if (is_cancelled(&response)) {
        snprintf(run->lease.failure, sizeof run->lease.failure, "the task was cancelled");
        renewal = RENEWAL_LOST;
    } else if (read_limit(run->context, &response)) {
        set_timeout(run, run->context);
    }
    response_free(&response);
    buffer_free(&target);
    return renewal;
}

enum report_status { REPORT_OK, REPORT_REJECTED, REPORT_FAILED };

/* Reports how the task ended. A completion or failure is retried without a time limit, because a claim
 * does not expire while the cluster has no leader. REPORT_OK also covers a task that this worker no longer
 * owns. */
static enum report_status report_task(struct run *run, struct client *client, const char *action,
                                      struct slice body, char reason[1024])
{
    struct response response = {0};
    struct buffer target = {0};
    add_action_path(&target, run->context, action);
    struct request request = {.method = "POST", .target = target_text(&target), .body = body};
    client_lease_set_timeouts(&run->lease, &request);
    if (strcmp(action, "release") != 0) request.until_ms = UINT64_MAX;
    bool done = client_send(client, &request, &response);
    bool ended = response.status == 404 || response.status == 410 || response.other_cluster;
    enum report_status report = done || ended                                     ? REPORT_OK
                                : response.status >= 400 && response.status < 500 ? REPORT_REJECTED
                                                                                  : REPORT_FAILED;
    snprintf(reason, 1024, "%s", response.reason);
    if (!done) cli_message(run->args, "cannot %s task %s: %s", action, task_id(run->context), reason);
    response_free(&response);
    buffer_free(&target);
    return report;
}

static enum report_status report_error(struct run *run, struct client *client, const char *error)
{
    char reason[1024];
    json_t *fields = json_pack("{s:s}", "error", error);
    if (((struct work *)run->context)->permanent) json_object_set_new(fields, "permanent", json_true());
    char *body = json_dumps(fields, JSON_COMPACT);
    enum report_status report = report_task(run, client, "fail", slice_text(body), reason);
    free(body);
    json_decref(fields);
    return report;
}

/* Fails the task with `error`. The log gets `brief`, and so does the cluster if a proxy rejects the longer form. */
static bool fail(struct run *run, struct client *client, const char *error, const char *brief)
{
    cli_message(run->args, "task %s failed: %s", task_id(run->context), brief);
    enum report_status report = report_error(run, client, error);
    if (report == REPORT_REJECTED && strcmp(error, brief) != 0) {
        cli_message(run->args, "task %s: retrying with a shorter error", task_id(run->context));
        report = report_error(run, client, brief);
    }
    return report == REPORT_OK;
}

/* Builds a string of `cause` and the last `max` bytes of the command's output. */
static const char *describe_failure(struct buffer *error, const struct run *run, const char *cause,
                                    size_t max)
{
    struct slice tail = buffer_slice(run->output_tail);
    if (tail.size > max) tail = slice_skip(tail, tail.size - max);
    bool truncated = run->output->size > tail.size;
    while (truncated && tail.size && (*tail.data & 0xc0) == 0x80) tail = slice_skip(tail, 1);
    while (tail.size && isspace(tail.data[tail.size - 1])) tail.size--;
    buffer_printf(error, "%s%s%s", cause, tail.size && *cause ? "; output: " : "",
                  tail.size && truncated ? "..." : "");
    text_add_printable(error, tail);
    buffer_add_byte(error, 0);
    return (const char *)error->data;
}

static bool fail_with_output(struct run *run, struct client *client, const char *cause)
{
    struct buffer error = {0}, brief = {0};
    bool reported = fail(run, client, describe_failure(&error, run, cause, RUN_TAIL_MAX),
                         describe_failure(&brief, run, cause, SHORT_TAIL_MAX));
    buffer_free(&error);
    buffer_free(&brief);
    return reported;
}

/* Returns the output as a JSON string, or as null if it is empty. Invalid or oversized output is repaired
 * or truncated, because a finished task must not run again just because of what it printed. */
static char *text_result(const struct run *run, bool *truncated)
{
    struct buffer fitted = {0}, whole = {0};
    struct slice text = buffer_slice(run->output);
    if (text.size && text.size <= RESULT_MAX && text.data[text.size - 1] == '\n') text.size--;
    if (!text.size) return strdup("null");
    if (!text_fit(&fitted, text, RESULT_MAX))
        cli_message(
            run->args,
            "task %s: the output was truncated or repaired, because a result is at most 64 KiB of UTF-8",
            task_id(run->context));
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
    bool valid = output.size <= RESULT_MAX && json_check(output, &arena, &fault);
    arena_free(&arena);
    return valid ? strndup((const char *)output.data, output.size) : NULL;
}

static enum report_status report_result(struct run *run, struct client *client, const char *result,
                                        bool truncated, char reason[1024])
{
    struct buffer body = {0};
    buffer_printf(&body, "{\"result\":%s%s}", result, truncated ? ",\"result_truncated\":true" : "");
    enum report_status report = report_task(run, client, "complete", buffer_slice(&body), reason);
    buffer_free(&body);
    return report;
}

static bool complete(struct run *run, struct client *client)
{
    char reason[1024];
    const struct buffer *output = run->output;
    bool truncated = false;
    char *result =
        run->args->json && output->size ? json_result(buffer_slice(output)) : text_result(run, &truncated);
    if (!result) return fail_with_output(run, client, "the output is not valid JSON or exceeds 64 KiB");
    enum report_status report = report_result(run, client, result, truncated, reason);
    if (report == REPORT_REJECTED && truncated) { /* A cluster below level 11 cannot store the mark. */
        cli_message(run->args, "task %s: retrying without result_truncated", task_id(run->context));
        report = report_result(run, client, result, false, reason);
    }
    free(result);
    return report == REPORT_REJECTED ? fail(run, client, reason, reason) : report == REPORT_OK;
}

static bool finish_at_limit(struct run *run, struct client *client)
{
    const struct work *work = run->context;
    char reason[1024], body[64];
    cli_message(run->args, "task %s: stopped the %s because the task's %s was about to expire", task_id(work),
                run->args->pipe ? "program" : "command", ends_by_deadline(work) ? "deadline" : "timeout");
    /* A timeout must count as an attempt, or a task that hangs would be retried forever. */
    if (!ends_by_deadline(work)) return false;
    /* The delay keeps the task from starting again before the deadline ends it. */
    snprintf(body, sizeof body, "{\"delay\":\"%llums\"}", (unsigned long long)time_limit_ms(work));
    return report_task(run, client, "release", slice_text(body), reason) == REPORT_OK;
}

static bool finish(struct run *run, struct client *client, const struct run_result *result)
{
    char reason[1024];
    int status = result->status;
    if (result->lost && boot_ms() >= run_timeout_stop_ms(run)) return finish_at_limit(run, client);
    if (result->lost && !result->malformed) {
        snprintf(reason, sizeof reason, "task %s", task_id(run->context));
        run_report_loss(run, result, reason);
    }
    bool interrupted = result->interrupted && result->answer != PIPE_PERMANENT;
    bool unused = result->error || result->answer == PIPE_UNREAD || result->malformed;
    if (unused || result->lost || result->orphaned || interrupted)
        return report_task(run, client, "release", (struct slice){0}, reason) == REPORT_OK;
    if (status == 0) return complete(run, client);
    ((struct work *)run->context)->permanent = result->answer == PIPE_PERMANENT;
    if (result->answer == PIPE_CLOSED)
        return fail_with_output(run, client, "the program ended without an answer");
    if (run->args->pipe) return fail_with_output(run, client, run->output->size ? "" : "no error was given");
    signals_describe_status(status, reason, sizeof reason);
    return fail_with_output(run, client, reason);
}

/* --- in the main process --- */

static int memory_file(struct slice text)
{
    int file = memfd_create("task", MFD_CLOEXEC);
    FILE *out = file < 0 ? NULL : fdopen(dup(file), "w");
    if (!out) abort();
    fwrite(text.data, 1, text.size, out);
    fclose(out);
    lseek(file, 0, SEEK_SET);
    return file;
}

/* The file needs no writable directory, and disappears however this process ends. Its path names this process,
 * so it also works in programs that close the descriptors that they inherit. */
static int export_task_file(const struct work *work)
{
    char path[64];
    int file = memory_file(buffer_slice(&work->task_text));
    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)getpid(), file);
    setenv("COORD_TASK_FILE", path, 1);
    return file;
}

/* Returns an in-memory file with the payload. Without --json, a string is written without quotes and null
 * is written as nothing. Everything else is written as compact JSON, which is easy to handle in a shell. */
static int payload_file(const struct work *work)
{
    struct arena arena = {0};
    struct buffer text = {0};
    struct slice payload = json_member(buffer_slice(&work->task_text), "payload", &arena);
    bool string = payload.data[0] == '"', none = payload.data[0] == 'n';
    if (string && !work->args->json)
        buffer_add_slice(&text, json_unquote(payload, &arena));
    else if (!none || work->args->json)
        json_copy_text(payload, JSON_SHORTEST, &arena, &text);
    int file = memory_file(buffer_slice(&text));
    buffer_free(&text);
    arena_free(&arena);
    return file;
}

/* The claim names the queue outside the task. */
static void add_task_line(struct buffer *line, const struct work *work)
{
    struct arena arena = {0};
    json_copy_text(buffer_slice(&work->task_text), JSON_ONE_LINE, &arena, line);
    arena_free(&arena);
    if (json_object_get(work->task, "queue")) return;
    line->size--;
    buffer_add_text(line, ",\"queue\":");
    json_text(&(struct json){.out = line}, slice_text(work->queue));
    buffer_add_byte(line, '}');
}

static struct run_result run_task(struct work *work)
{
    struct buffer output = {0}, output_tail = {0}, line = {0};
    if (work->args->pipe) add_task_line(&line, work);
    struct run run = {.args = work->args,
                      .lease = work->waiting.lease,
                      .input = payload_file(work),
                      .output = &output,
                      .output_max = RESULT_MAX,
                      .output_tail = &output_tail,
                      .grace_ms = work->grace_ms,
                      .exits_after_signal = true,
                      .pipe_use = PIPE_FOR_TASK,
                      .pipe_line = buffer_slice(&line),
                      .context = work,
                      .renew = extend,
                      .finish = finish};
    set_timeout(&run, work);
    setenv("COORD_QUEUE", work->queue, 1);
    setenv("COORD_TASK", task_id(work), 1);
    const char *nominal = json_string_value(json_object_get(work->task, "nominal"));
    setenv("COORD_NOMINAL", nominal ? nominal : "", 1);
    run_export_token(&run, work->token);
    setenv("COORD_LEASE", run.lease.id, 1);
    int task_file = export_task_file(work);
    struct run_result result = run_command(&run);
    work->waiting.lease = run.lease;
    /* Abandon the lease in these cases. It expires on its own, with everything still attached to it. */
    if (result.lost || result.release_failed) *work->waiting.lease.id = 0;
    close(run.input);
    close(task_file);
    buffer_free(&line);
    buffer_free(&output);
    buffer_free(&output_tail);
    return result;
}

/* Returns the raw JSON of the first task in a response body. */
static struct slice first_task(struct slice body)
{
    struct arena arena = {0};
    struct slice tasks = json_inside(json_member(json_trim(body), "tasks", &arena)), task = {0};
    json_next(&tasks, NULL, &task);
    arena_free(&arena);
    return task;
}

/* A task whose inputs this worker may not read fails, because releasing it would repeat the claim forever. */
static bool fetch_inputs(struct work *work, struct slice task)
{
    struct waiting *waiting = &work->waiting;
    char error[TASK_INPUTS_ERROR_SIZE] = "";
    work->task_text.size = 0;
    enum inputs_outcome outcome =
        task_inputs_fetch(waiting->client, &waiting->lease, task, &work->task_text, error);
    if (outcome == INPUTS_WHOLE) {
        if (*error) cli_message(work->args, "warning: task %s may lack an input: %s", task_id(work), error);
        return true;
    }
    struct run run = {.args = work->args, .lease = waiting->lease, .context = work};
    if (outcome == INPUTS_REJECTED)
        fail(&run, waiting->client, error, error);
    else if (!waiting->signal)
        cli_message(work->args, "task %s returns to the queue: %s", task_id(work), error);
    return false;
}

/* Takes the task from a claim. Returns false if its command must not start. */
static bool confirm(struct waiting *waiting, const struct response *grant)
{
    struct work *work = waiting->context;
    work->queue = response_string(grant, "queue");
    work->task = json_array_get(json_object_get(grant->json, "tasks"), 0);
    snprintf(work->token, sizeof work->token, "%llu", (unsigned long long)task_number(work, "token"));
    work->received_ms = boot_ms();
    if (!fetch_inputs(work, first_task(buffer_slice(&grant->body)))) return false;
    if (!time_limit_ms(work)) return true;
    struct response response = {0};
    struct buffer target = {0};
    add_action_path(&target, work, "extend");
    enum renewal_result renewal = client_lease_renew(&waiting->lease, waiting->client, target_text(&target),
                                                     client_lease_stop_ms(&waiting->lease), &response);
    bool may_start = renewal == RENEWAL_OK && !is_cancelled(&response) && read_limit(work, &response);
    response_free(&response);
    buffer_free(&target);
    return may_start;
}

/* Claims and runs one task. Returns false if the worker must stop, with the exit code in *code. */
static bool next_task(struct work *work, const char *target, uint64_t wait_ms, int *code)
{
    struct response response = {0};
    *code = EXIT_FAILED;
    if (!waiting_open(&work->waiting)) return false;
    *code = waiting_for(&work->waiting, target, wait_ms, &response);
    if (*code) {
        if (*code == EXIT_TIMEOUT && !work->waiting.timed_out)
            *code = EXIT_DONE;
        else if (*code == EXIT_TIMEOUT)
            *code = cli_failed(work->args, &response);
        waiting_end(&work->waiting);
        response_free(&response);
        return false;
    }
    waiting_close(&work->waiting);
    struct run_result result = run_task(work);
    if (result.error) *code = run_exit_code(&(struct run){.args = work->args}, &result, "");
    response_free(&response);
    work->signal = result.signal;
    bool is_ready = !work->args->pipe || result.error || result.signal || pipe_is_ready(work->args);
    if (pipe_is_malformed()) *code = EXIT_FAILED;
    return is_ready && !result.error && !result.signal;
}

static bool check_order(const struct cli_args *args)
{
    const char *order = cli_option(args, "order");
    bool valid = !order || strcmp(order, "fair") == 0 || strcmp(order, "strict") == 0;
    if (!valid) cli_message(args, "--order must be fair or strict");
    return valid;
}

static void warn_about_commas(const struct cli_args *args)
{
    for (size_t i = 0; i < OPERANDS_MAX && args->operands[i]; i++)
        if (strchr(args->operands[i], ','))
            cli_message(args,
                        "warning: %s is read as the name of one queue; separate several queues with spaces",
                        args->operands[i]);
}

/* A single queue uses its own route. Several names may not fit into a URL. */
static void build_claim(const struct work *work, struct buffer *target, struct buffer *body)
{
    const char *const *queues = work->args->operands, *order = cli_option(work->args, "order");
    if (!queues[1]) {
        target_add(target, "/v1/queues/%s/claim?worker=%s", queues[0], work->waiting.owner);
        return;
    }
    target_add(target, "/v1/claims?worker=%s&order=%s", work->waiting.owner, order ? order : "fair");
    struct json json = {.out = body};
    json_open(&json, '{');
    json_open_field(&json, "queues", '[');
    for (; *queues; queues++) json_text(&json, slice_text(*queues));
    json_close(&json, ']');
    json_close(&json, '}');
}

int work_command(int argc, char **argv)
{
    struct cli_args args;
    struct buffer target = {0}, body = {0};
    int code = EXIT_FAILED;
    uint64_t wait_ms, grace_ms;
    unsigned long left;
    if (!cli_read(&args, &usage, argc, argv, &code) || !cli_duration(&args, "wait", UINT64_MAX, &wait_ms) ||
        !cli_duration(&args, "grace", DEFAULT_GRACE_MS, &grace_ms) || !cli_count(&args, "tasks", &left) ||
        !check_order(&args) || !run_is_possible(&args))
        return code;
    warn_about_commas(&args);
    const char *worker = cli_option(&args, "worker");
    struct work work = {.args = &args,
                        .grace_ms = grace_ms,
                        .waiting = {.args = &args,
                                    .owner = worker ? worker : waiting_default_owner(),
                                    .description = "a task",
                                    .may_idle = true,
                                    .pacing = RETRY_AT_ANY_PLACE,
                                    .is_granted = has_task,
                                    .retry_code = "queue_not_found",
                                    .confirm = confirm,
                                    .context = &work}};
    struct client *client = cli_client(&args);
    if (!client) return EXIT_FAILED;
    build_claim(&work, &target, &body);
    work.waiting.body = buffer_slice(&body);
    client_close(client);
    while (next_task(&work, target_text(&target), wait_ms, &code) && (!left || --left)) continue;
    if (*work.waiting.lease.id && waiting_open(&work.waiting)) waiting_end(&work.waiting);
    buffer_free(&target);
    buffer_free(&body);
    buffer_free(&work.task_text);
    if (work.signal) signals_exit(work.signal);
    return code;
}
