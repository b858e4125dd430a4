/* coordd enqueue: adds a task to a queue, and optionally waits for its result. */
#include "base/encoding.h"
#include "base/json_read.h"
#include "base/json.h"
#include "coord/primitive/queue/queue.h"
#include "coordd/cli/commands/enqueue_lines.h"
#include "coordd/cli/commands/task_body.h"
#include "coordd/cli/table.h"
#include "coordd/commands.h"

#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    POLL_MS = 5000
}; /* A retry repeats the whole wait of its request, so it can exceed --wait by this much. */

static const struct usage usage = {
    .name = "enqueue",
    .operands = "QUEUE [PAYLOAD]",
    .min_operands = 1,
    .max_operands = 2,
    .text = "Adds a task to a queue, and prints its ID. Without PAYLOAD, or with -, it reads standard input. "
            "The command of coordd work receives the same text. For more task settings, use coordd queue "
            "enqueue.\n\n"
            "With --lines, each line becomes a task, even an empty one; only --json skips blank lines. The "
            "input can be UTF-8 or UTF-16, and the payload excludes the byte order mark and the line end. "
            "The command stops at the first line that fails, and reports how many tasks it has added.\n\n"
            "With --wait, the exit code is 1 if the task is dead, cancelled or expired, or if its result "
            "is truncated. It is 124 if the task has not finished in time; the task then stays in the queue.",
    .options = {
        {"lines", NULL, "Add one task for each line of standard input, and print the IDs in that order",
         true},
        {"wait", "DURATION", "Wait this long for the task to finish, and print its result instead of its ID",
         true},
        {"json", NULL, "Read the payload and print the result as JSON instead of text", true},
        {"priority", "N", "Priority of the task; 0 is the most urgent (default: 8)", false},
        {"delay", "DURATION", "Delay before a worker can claim the task (default: 0s)", false},
        {"group", "NAME", "Task group; by default, the tasks of a group run one at a time, in order", false},
        {"dedup-key", "KEY", "Deduplication key: if a task holds it, use that task instead of adding one",
         false},
        CLI_FENCE_OPTION}};

static bool reads_input(const struct cli_args *args)
{
    return !args->operands[1] || (strcmp(args->operands[1], "-") == 0 && args->first_literal > 1);
}

static const char *option_conflict(const struct cli_args *args)
{
    /* The API calls the deduplication key `key`. Ignoring that guess would create duplicates. */
    if (cli_key_without_cert(args))
        return "--key is the private key of --cert; for a deduplication key, use --dedup-key";
    if (!cli_option(args, "lines")) return NULL;
    if (!reads_input(args)) return "--lines reads standard input; remove PAYLOAD, or write < before a file";
    if (cli_option(args, "wait")) return "--wait waits for one task, so it cannot be combined with --lines";
    if (cli_option(args, "dedup-key"))
        return "--dedup-key identifies one task, so it cannot be combined with --lines";
    return NULL;
}

static bool check_options(const struct cli_args *args)
{
    for (size_t i = 0; usage.options[i].name; i++) {
        const char *value = args->values[i];
        if (!value || (*value && utf8_valid(slice_text(value)))) continue;
        cli_message(args, "the value of --%s is %s", usage.options[i].name, *value ? "not UTF-8" : "empty");
        return false;
    }
    const char *conflict = option_conflict(args);
    if (conflict) cli_message(args, "%s", conflict);
    return !conflict;
}

/* Empty input is usually the output of a command that failed. */
static bool read_task(const struct cli_args *args, struct buffer *body)
{
    if (!reads_input(args)) return task_body_add(body, args, slice_text(args->operands[1]), 0);
    struct buffer input = {0};
    if (isatty(STDIN_FILENO)) cli_message(args, "reading the payload from the terminal; end it with Ctrl-D");
    bool valid = cli_input(args, "-", QUEUE_PAYLOAD_MAX, &input);
    const char *fault = valid && cli_option(args, "json") ? encoding_convert(&input) : NULL;
    if (fault) cli_message(args, "cannot read standard input: %s", fault);
    if (valid && !input.size)
        cli_message(args, "standard input is empty; for an empty payload, pass '' as PAYLOAD");
    valid = valid && !fault && input.size && task_body_add(body, args, buffer_slice(&input), 0);
    buffer_free(&input);
    return valid;
}

/* A string gets back the final line break that `coordd work` has removed. */
static void print_result(const struct cli_args *args, const struct response *response)
{
    struct arena arena = {0};
    struct slice result = json_member(json_trim(buffer_slice(&response->body)), "result", &arena);
    bool as_json = cli_option(args, "json");
    if (!as_json && slice_starts_with(result, SLICE("\"")))
        table_write_value(stdout, table_value(response->json, "result"));
    else if (as_json || !slice_is(result, "null"))
        table_write_json_text(stdout, result);
    arena_free(&arena);
}

static bool has_finished(const struct response *response)
{
    struct slice state = slice_text(response_string(response, "state"));
    return slice_is(state, "done") || slice_is(state, "dead") || slice_is(state, "cancelled") ||
           slice_is(state, "expired");
}

/* Returns false if the request fails. */
static bool poll_task(struct client *client, const char *queue, const char *id, uint64_t end_ms,
                      struct response *response)
{
    struct buffer target = {0};
    uint64_t wait_ms = lesser(end_ms - lesser(end_ms, boot_ms()), POLL_MS);
    target_add(&target, "/v1/queues/%s/tasks/%s", queue, id);
    buffer_printf(&target, "?wait=%llums", (unsigned long long)wait_ms);
    struct request request = {.target = target_text(&target), .wait_ms = wait_ms, .until_ms = end_ms};
    bool done = client_send(client, &request, response);
    buffer_free(&target);
    return done || response->status == 304;
}

static void report_failure(const struct cli_args *args, const char *id, const char *state, const char *error)
{
    struct buffer text = {0};
    buffer_printf(&text, "task %s is %s%s%s", id, state, *error ? ": " : "", error);
    cli_message_lines(args, target_text(&text));
    buffer_free(&text);
}

static int await_result(struct client *client, const struct cli_args *args, const char *id, uint64_t wait_ms)
{
    struct response response = {0};
    uint64_t end_ms = boot_ms() + lesser(wait_ms, INT64_MAX);
    bool responded;
    do {
        responded = poll_task(client, args->operands[0], id, end_ms, &response);
    } while (responded && !has_finished(&response) && boot_ms() < end_ms);
    const char *state = response_string(&response, "state"), *error = response_string(&response, "error");
    int code = EXIT_DONE;
    if (!responded) {
        code = cli_failed(args, &response);
        cli_message(args, "task %s was added, but its result is unknown", id);
    } else if (!has_finished(&response)) {
        code = EXIT_TIMEOUT;
        cli_message(args, "--wait expired while waiting for task %s, which stays in the queue", id);
    } else if (strcmp(state, "done") != 0) {
        code = EXIT_REJECTED;
        report_failure(args, id, state, error);
    } else if (json_is_true(json_object_get(response.json, "result_truncated"))) {
        code = EXIT_REJECTED;
        cli_message(
            args, "task %s is done, but its result is truncated; queue.get_task returns the stored part", id);
    } else {
        print_result(args, &response);
    }
    response_free(&response);
    return code;
}

static int enqueue_one(struct client *client, const struct cli_args *args, uint64_t wait_ms)
{
    struct buffer body = {0};
    struct response response = {0};
    int code = EXIT_DONE;
    if (!read_task(args, &body))
        code = EXIT_USAGE;
    else if (!task_body_send(client, args, buffer_slice(&body), &response))
        code = cli_failed(args, &response);
    else if (cli_option(args, "wait"))
        code = await_result(client, args, response_string(&response, "id"), wait_ms);
    else
        puts(response_string(&response, "id"));
    response_free(&response);
    buffer_free(&body);
    return code;
}

int enqueue_command(int argc, char **argv)
{
    struct cli_args args;
    uint64_t wait_ms;
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    if (!check_options(&args) || !cli_duration(&args, "wait", 0, &wait_ms)) return EXIT_USAGE;
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    code = cli_option(&args, "lines") ? enqueue_lines(client, &args) : enqueue_one(client, &args, wait_ms);
    client_close(client);
    return code;
}
