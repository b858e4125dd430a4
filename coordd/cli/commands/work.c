/* coordd work: runs a command for each task of some queues. The command gets the payload on standard input,
 * its standard output becomes the result, and its exit status decides whether the task is done or failed. */
#include "base/json_field.h"
#include "base/json_read.h"
#include "coordd/cli/commands/task_inputs.h"
#include "coordd/cli/commands/task_report.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/supervision/waiting.h"
#include "coordd/commands.h"

#include <jansson.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

enum { DEFAULT_GRACE_MS = 20000 }; /* the same as in the libraries */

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
        "COMMAND receives COORD_QUEUE, COORD_TASK, COORD_FENCING_TOKEN and COORD_LEASE.\n"
        "COORD_TASK_FILE names a file with the claimed task as JSON, including its headers and the\n"
        "results of its dependencies.\n\n"
        "COMMAND is stopped if the task is cancelled or the claim is about to expire.\n\n"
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
    struct worker_task task;
    struct buffer task_text; /* the task's raw JSON, with all of its inputs */
    bool text_has_queue;
    uint64_t grace_ms;
    int signal; /* the termination signal that this process received, or 0 */
};

static bool has_task(const struct response *response)
{
    return json_array_size(json_object_get(response->json, "tasks")) > 0;
}

static bool is_cancelled(const struct response *extended)
{
    return json_is_true(json_object_get(extended->json, "cancel_requested"));
}

/* The response to a claim may have been delayed, so only a response to `extend` shows when the time limit ends.
 * The 1% allows for clock drift. Returns false if the response does not report the time left. */
static bool read_limit(struct worker_task *task, const struct response *extended)
{
    uint64_t left_ms = response_number(extended, "ends_in_ms");
    if (!left_ms) left_ms = response_number(extended, "timeout_left_ms");
    if (!left_ms) return false;
    task->limit_ms = lesser(extended->sent_ms + left_ms - left_ms / 100, task->received_ms + task->length_ms);
    return true;
}

static void set_timeout(struct run *run, const struct worker_task *task)
{
    run->timeout_ms = lesser(task->length_ms, task->limit_ms);
    run->started_ms = task->limit_ms - run->timeout_ms;
    run->is_deadline = task->is_deadline;
}

/* --- in the supervisor --- */

static enum renewal_result extend(struct run *run, struct client *client, uint64_t until_ms)
{
    struct response response = {0};
    struct buffer target = {0};
    struct work *work = run->context;
    worker_task_add_path(&target, &work->task, "extend");
    enum renewal_result renewal =
        client_lease_renew(&run->lease, client, target_text(&target), until_ms, &response);
    if (is_cancelled(&response)) {
        snprintf(run->lease.failure, sizeof run->lease.failure, "the task was cancelled");
        renewal = RENEWAL_LOST;
    } else if (read_limit(&work->task, &response)) {
        set_timeout(run, &work->task);
    }
    response_free(&response);
    buffer_free(&target);
    return renewal;
}

static bool finish(struct run *run, struct client *client, const struct run_result *result)
{
    const struct work *work = run->context;
    return task_report_result(&(struct task_report){.run = run, .client = client, .task = &work->task},
                              result);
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
    if (work->text_has_queue) return;
    line->size--;
    buffer_add_text(line, ",\"queue\":");
    json_text(&(struct json){.out = line}, slice_text(work->task.queue));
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
                      .output_max = TASK_RESULT_MAX,
                      .output_tail = &output_tail,
                      .grace_ms = work->grace_ms,
                      .exits_after_signal = true,
                      .pipe_use = PIPE_FOR_TASK,
                      .pipe_line = buffer_slice(&line),
                      .context = work,
                      .renew = extend,
                      .finish = finish};
    set_timeout(&run, &work->task);
    setenv("COORD_QUEUE", work->task.queue, 1);
    setenv("COORD_TASK", work->task.id, 1);
    run_export_token(&run, work->task.token);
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
        if (*error) cli_message(work->args, "warning: task %s may lack an input: %s", work->task.id, error);
        return true;
    }
    struct run run = {.args = work->args, .lease = waiting->lease};
    if (outcome == INPUTS_REJECTED)
        task_report_error(&(struct task_report){.run = &run, .client = waiting->client, .task = &work->task},
                          error);
    else if (!waiting->signal)
        cli_message(work->args, "task %s returns to the queue: %s", work->task.id, error);
    return false;
}

static uint64_t number_of(const json_t *task, const char *field)
{
    return (uint64_t)json_integer_value(json_object_get(task, field));
}

/* The task's queue points into the response. A cluster of 0.10.0 reports only the timeout, and no ends_in_ms. */
static void read_task(struct work *work, const struct response *grant)
{
    const json_t *fields = json_array_get(json_object_get(grant->json, "tasks"), 0);
    uint64_t timeout_ms = number_of(fields, "timeout_ms"), ends_in_ms = number_of(fields, "ends_in_ms");
    struct worker_task *task = &work->task;
    *task = (struct worker_task){.queue = response_string(grant, "queue"),
                                 .length_ms = ends_in_ms ? ends_in_ms : timeout_ms,
                                 .received_ms = boot_ms()};
    task->is_deadline = json_is_string(json_object_get(fields, "deadline")) && task->length_ms != timeout_ms;
    snprintf(task->id, sizeof task->id, "%s", json_string_value(json_object_get(fields, "id")));
    snprintf(task->token, sizeof task->token, "%llu", (unsigned long long)number_of(fields, "token"));
    work->text_has_queue = json_object_get(fields, "queue") != NULL;
}

/* Takes the task from a claim. Returns false if its command must not start. */
static bool confirm(struct waiting *waiting, const struct response *grant)
{
    struct work *work = waiting->context;
    read_task(work, grant);
    if (!fetch_inputs(work, first_task(buffer_slice(&grant->body)))) return false;
    if (!work->task.length_ms) return true;
    struct response response = {0};
    struct buffer target = {0};
    worker_task_add_path(&target, &work->task, "extend");
    enum renewal_result renewal = client_lease_renew(&waiting->lease, waiting->client, target_text(&target),
                                                     client_lease_stop_ms(&waiting->lease), &response);
    bool may_start = renewal == RENEWAL_OK && !is_cancelled(&response) && read_limit(&work->task, &response);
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
