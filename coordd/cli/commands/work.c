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

/* The supervisor gets a copy of this for each task. It is followed by the task's queue and its raw JSON. */
struct assignment {
    struct worker_task task;
    struct client_lease lease;
    bool is_last;
};

struct work {
    struct cli_args *args;
    struct waiting waiting;
    struct run run;
    struct series series;
    struct worker_task task;
    struct buffer output, output_tail;
    struct buffer next_claim; /* as in struct task_report */
    /* In the main process: */
    struct buffer task_text; /* the task's raw JSON, with all of its inputs */
    bool has_offer;
    uint64_t asked_ms; /* An offered task was not claimed before this time. It is 0 for other tasks. */
    int signal;        /* the termination signal that this process received, or 0 */
    /* In the supervisor: */
    bool is_last;
    int task_file;
    struct response offered;
};

static bool has_task(const struct response *response)
{
    return worker_task_in(response);
}

static bool is_cancelled(const struct response *extended)
{
    return json_is_true(json_object_get(extended->json, "cancel_requested"));
}

/* The task had `left_ms` at some time after `sent_ms`. The 1% allows for clock drift. */
static void set_limit(struct worker_task *task, uint64_t sent_ms, uint64_t left_ms)
{
    task->limit_ms = lesser(sent_ms + left_ms - left_ms / 100, task->received_ms + task->length_ms);
}

/* Returns false if the response does not report the time left. */
static bool read_limit(struct worker_task *task, const struct response *extended)
{
    uint64_t left_ms = response_number(extended, "ends_in_ms");
    if (!left_ms) left_ms = response_number(extended, "timeout_left_ms");
    if (left_ms) set_limit(task, extended->sent_ms, left_ms);
    return left_ms;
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

/* An offer is the time of the claim, followed by its response. */
static bool finish(struct run *run, struct client *client, const struct run_result *result)
{
    struct work *work = run->context;
    struct task_report report = {.run = run, .client = client, .task = &work->task};
    if (work->series.may_acquire && !work->is_last && result->answer != PIPE_CLOSED)
        report.next_claim = buffer_slice(&work->next_claim);
    bool keeps_lease = task_report_result(&report, result);
    response_free(&work->offered);
    work->offered = report.next;
    if (has_task(&work->offered)) {
        buffer_add_u64le(&work->series.offer, report.next_asked_ms);
        buffer_add_slice(&work->series.offer, buffer_slice(&work->offered.body));
    }
    return keeps_lease;
}

static void release_offer(struct run *run, struct client *client)
{
    const struct work *work = run->context;
    struct worker_task task = worker_task_read(&work->offered);
    task_report_unused(&(struct task_report){.run = run, .client = client, .task = &task});
}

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

/* Returns an in-memory file with the payload. Without --json, a string is written without quotes and null
 * is written as nothing. Everything else is written as compact JSON, which is easy to handle in a shell. */
static int payload_file(const struct work *work, struct slice task)
{
    struct arena arena = {0};
    struct buffer text = {0};
    struct slice payload = json_member(task, "payload", &arena);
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

/* In the supervisor, the task's queue points into the message. */
static void begin_task(struct run *run, struct slice message)
{
    struct work *work = run->context;
    struct assignment assignment;
    memcpy(&assignment, message.data, sizeof assignment);
    message = slice_skip(message, sizeof assignment);
    work->task = assignment.task;
    work->task.queue = (const char *)slice_take_until(&message, 0).data;
    work->is_last = assignment.is_last;
    work->output.size = work->output_tail.size = 0;
    run->lease = assignment.lease;
    set_timeout(run, &work->task);
    if (!work->args->has_command) return;
    if (run->input >= 0) {
        close(run->input);
        close(work->task_file);
    }
    run->input = payload_file(work, message);
    work->task_file = memory_file(message);
}

/* The task's file needs no writable directory, and disappears however the supervisor ends. Its path names the
 * supervisor, so it also works in programs that close the descriptors that they inherit. */
static void export_variables(const struct run *run)
{
    const struct work *work = run->context;
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)getppid(), work->task_file);
    setenv("COORD_TASK_FILE", path, 1);
    setenv("COORD_QUEUE", work->task.queue, 1);
    setenv("COORD_TASK", work->task.id, 1);
    setenv("COORD_NOMINAL", work->task.nominal, 1);
    setenv("COORD_LEASE", run->lease.id, 1);
    run_export_token(run, work->task.token);
}

/* --- in the main process --- */

/* The claim names the queue outside the task. */
static void add_task_line(struct buffer *line, const struct work *work, const struct response *grant)
{
    struct arena arena = {0};
    json_copy_text(buffer_slice(&work->task_text), JSON_ONE_LINE, &arena, line);
    arena_free(&arena);
    if (json_object_get(worker_task_in(grant), "queue")) return;
    line->size--;
    buffer_add_text(line, ",\"queue\":");
    json_text(&(struct json){.out = line}, slice_text(work->task.queue));
    buffer_add_byte(line, '}');
}

static void write_assignment(struct work *work, bool is_last)
{
    struct buffer *message = &work->series.message;
    struct assignment assignment = {.task = work->task, .lease = work->waiting.lease, .is_last = is_last};
    message->size = 0;
    buffer_add(message, &assignment, sizeof assignment);
    buffer_add(message, work->task.queue, strlen(work->task.queue) + 1);
    if (work->args->has_command) buffer_add_slice(message, buffer_slice(&work->task_text));
}

static struct run_result run_task(struct work *work, const struct response *grant, bool is_last)
{
    struct run *run = &work->run;
    struct buffer line = {0};
    if (work->args->pipe) add_task_line(&line, work, grant);
    run->pipe_line = buffer_slice(&line);
    run->lease = work->waiting.lease;
    work->output.size = work->output_tail.size = 0;
    set_timeout(run, &work->task);
    write_assignment(work, is_last);
    if (!run_has_supervisor(run)) waiting_close(&work->waiting);
    struct run_result result = run_command(run);
    work->waiting.lease = run->lease;
    /* Abandon the lease in these cases. It expires on its own, with everything still attached to it. */
    if (result.lost || result.release_failed) *work->waiting.lease.id = 0;
    work->has_offer = result.has_offer;
    buffer_free(&line);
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

/* Takes the task from a claim. Returns false if its command must not start. */
static bool confirm(struct waiting *waiting, const struct response *grant)
{
    struct work *work = waiting->context;
    work->task = worker_task_read(grant);
    if (!fetch_inputs(work, first_task(buffer_slice(&grant->body)))) return false;
    if (!work->task.length_ms) return true;
    /* If the claim has waited or was delayed, only a response to `extend` shows when its time limit ends. */
    if (work->asked_ms && boot_ms() < work->asked_ms + work->task.length_ms / 100) {
        set_limit(&work->task, work->asked_ms, work->task.length_ms);
        return true;
    }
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

/* Returns true if the previous report has claimed a task that can start. */
static bool take_offer(struct work *work, struct response *grant)
{
    if (!work->has_offer) return false;
    if (!waiting_resume(&work->waiting) || !run_take_offer(&work->series)) {
        *work->waiting.lease.id = 0; /* The supervisor releases the task, but that may fail. */
        run_end_series(&work->series);
        return false;
    }
    struct slice offer = buffer_slice(&work->series.offer);
    take_u64le(&offer, &work->asked_ms);
    buffer_add_slice(&grant->body, offer);
    grant->json = client_json(offer);
    bool accepted = waiting_accept(&work->waiting, grant);
    work->asked_ms = 0;
    return accepted;
}

/* Claims and runs one task. Returns false if the worker must stop, with the exit code in *code. */
static bool next_task(struct work *work, const char *target, uint64_t wait_ms, bool is_last, int *code)
{
    struct response response = {0};
    *code = take_offer(work, &response) ? 0 : waiting_for(&work->waiting, target, wait_ms, &response);
    if (*code) {
        if (*code == EXIT_TIMEOUT && !work->waiting.timed_out)
            *code = EXIT_DONE;
        else if (*code == EXIT_TIMEOUT)
            *code = cli_failed(work->args, &response);
        response_free(&response);
        return false;
    }
    struct run_result result = run_task(work, &response, is_last);
    if (result.error) *code = run_exit_code(&work->run, &result, "");
    response_free(&response);
    work->signal = result.signal;
    bool is_ready = !work->args->pipe || result.error || result.signal || pipe_is_ready(work->args);
    bool is_open = work->waiting.client || waiting_open(&work->waiting);
    if (pipe_is_malformed() || !is_open) *code = EXIT_FAILED;
    return is_ready && is_open && !result.error && !result.signal;
}

/* The supervisor releases an offered task before the lease is revoked. */
static void end_series(struct waiting *waiting)
{
    struct work *work = waiting->context;
    run_end_series(&work->series);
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
static void build_claim(struct work *work, struct buffer *target)
{
    const char *const *queues = work->args->operands, *order = cli_option(work->args, "order");
    struct json json = {.out = &work->next_claim};
    json_open(&json, '{');
    json_string_field(&json, "worker", work->waiting.owner);
    if (queues[1]) {
        json_string_field(&json, "order", order ? order : "fair");
        json_open_field(&json, "queues", '[');
        for (size_t i = 0; queues[i]; i++) json_text(&json, slice_text(queues[i]));
        json_close(&json, ']');
    }
    json_close(&json, '}');
    if (queues[1]) {
        target_add(target, "/v1/claims");
        work->waiting.body = buffer_slice(&work->next_claim);
    } else {
        target_add(target, "/v1/queues/%s/claim?worker=%s", queues[0], work->waiting.owner);
    }
}

static void free_work(struct work *work)
{
    buffer_free(&work->series.message);
    buffer_free(&work->series.offer);
    buffer_free(&work->output);
    buffer_free(&work->output_tail);
    buffer_free(&work->next_claim);
    buffer_free(&work->task_text);
}

int work_command(int argc, char **argv)
{
    struct cli_args args;
    struct buffer target = {0};
    int code = EXIT_FAILED;
    uint64_t wait_ms, grace_ms;
    unsigned long left;
    if (!cli_read(&args, &usage, argc, argv, &code) || !cli_duration(&args, "wait", UINT64_MAX, &wait_ms) ||
        !cli_duration(&args, "grace", DEFAULT_GRACE_MS, &grace_ms) || !cli_count(&args, "tasks", &left) ||
        !check_order(&args) || !run_is_possible(&args))
        return code;
    warn_about_commas(&args);
    const char *worker = cli_option(&args, "worker");
    struct work work = {
        .args = &args,
        .series = {.begin = begin_task, .export_variables = export_variables, .release_offer = release_offer},
        .waiting = {.args = &args,
                    .owner = worker ? worker : waiting_default_owner(),
                    .description = "a task",
                    .may_idle = true,
                    .pacing = RETRY_AT_ANY_PLACE,
                    .is_granted = has_task,
                    .retry_code = "queue_not_found",
                    .confirm = confirm,
                    .before_end = end_series,
                    .context = &work}};
    work.run = (struct run){.args = &args,
                            .input = -1,
                            .output = &work.output,
                            .output_max = TASK_RESULT_MAX,
                            .output_tail = &work.output_tail,
                            .grace_ms = grace_ms,
                            .exits_after_signal = true,
                            .pipe_use = PIPE_FOR_TASK,
                            .series = &work.series,
                            .context = &work,
                            .renew = extend,
                            .finish = finish};
    if (!waiting_open(&work.waiting)) return EXIT_FAILED;
    build_claim(&work, &target);
    while (next_task(&work, target_text(&target), wait_ms, left == 1, &code) && (!left || --left)) continue;
    if (work.waiting.client) waiting_end(&work.waiting);
    buffer_free(&target);
    free_work(&work);
    if (work.signal) signals_exit(work.signal);
    return code;
}
