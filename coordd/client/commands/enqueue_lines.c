#include "coordd/client/commands/enqueue_lines.h"

#include "coord/primitive/queue/queue.h"
#include "coordd/client/commands/task_body.h"
#include "coordd/client/signals.h"
#include "coordd/client/table.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <unistd.h>

enum {
    BATCH_BYTES = 256 << 10, /* A batch of this size and one more task fit into a request. */
    READ_BYTES = 64 << 10,
    SIGNAL_CHECK_MS = 200,
    SIGNAL_GRACE_MS = 2000 /* After a signal, the request in flight may finish, so that the count is exact. */
};

struct upload {
    struct client *client;
    const struct cli_args *args;
    struct buffer line;                 /* the part of the current line that has been read */
    struct buffer batch;                /* tasks as JSON, each followed by a comma */
    size_t offsets[QUEUE_MANY_MAX + 1]; /* where each task starts in the batch, and where the last one ends */
    size_t count;                       /* tasks in the batch */
    size_t added;
    size_t uncertain; /* tasks of a request whose outcome is unknown */
    uint64_t cancel_ms;
};

/* --- signals --- */

static volatile sig_atomic_t received_signal;

static void note_signal(int number)
{
    received_signal = number;
}

/* The signals are not blocked, because they must interrupt a write to a full pipe. */
static void catch_signals(void)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        struct sigaction action;
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaction(numbers[i], &(struct sigaction){.sa_handler = note_signal}, NULL);
    }
    signal(SIGPIPE, SIG_IGN);
}

static int cancel_after_signal(void *context)
{
    struct upload *upload = context;
    if (!received_signal) return SIGNAL_CHECK_MS;
    if (!upload->cancel_ms) upload->cancel_ms = boot_ms() + SIGNAL_GRACE_MS;
    return boot_ms() < upload->cancel_ms ? SIGNAL_CHECK_MS : -1;
}

/* --- sending --- */

static int print_ids(const struct upload *upload, const struct response *response)
{
    if (response_is_truncated(response)) {
        cli_message(upload->args, "a retry returned a truncated response without the IDs of the last tasks");
        return EXIT_NO_RESPONSE;
    }
    const json_t *tasks = json_object_get(response->json, "tasks");
    for (size_t i = 0; i < json_array_size(tasks) && !ferror(stdout); i++)
        table_write_value(stdout, json_object_get(json_array_get(tasks, i), "id"));
    return ferror(stdout) || fflush(stdout) ? EXIT_REJECTED : EXIT_DONE;
}

static bool send_tasks(const struct upload *upload, size_t first, size_t count, struct response *response)
{
    struct buffer body = {0};
    size_t start = upload->offsets[first], end = upload->offsets[first + count] - 1;
    buffer_add_byte(&body, '[');
    buffer_add(&body, upload->batch.data + start, end - start);
    buffer_add_byte(&body, ']');
    bool done = task_body_send(upload->client, upload->args, buffer_slice(&body), response);
    buffer_free(&body);
    return done;
}

/* A retry can be denied although its first attempt was applied. libcurl retries unnoticed on a reused connection. */
static bool is_uncertain(const struct upload *upload, const struct response *response)
{
    return response->maybe_applied || (upload->added && cli_exit_code(upload->args, response) == EXIT_DENIED);
}

/* A node rejects a request as a whole. Halving it finds the very line that fails, and fills a queue whose max_len is
 * smaller than a batch. */
static int send_batch(struct upload *upload)
{
    struct response response = {0};
    int code = EXIT_DONE;
    for (size_t first = 0, count = upload->count;
         code == EXIT_DONE && first < upload->count && !received_signal;) {
        count = lesser(count, upload->count - first);
        if (send_tasks(upload, first, count, &response)) {
            first += count;
            upload->added += count;
            code = print_ids(upload, &response);
        } else if (count > 1 && !is_uncertain(upload, &response) &&
                   (response.status == 400 || response.status == 413 || response_is_rejection(&response))) {
            count /= 2;
        } else {
            code = cli_failed(upload->args, &response);
            if (code == EXIT_NO_RESPONSE || is_uncertain(upload, &response)) upload->uncertain = count;
        }
    }
    upload->count = upload->batch.size = 0;
    response_free(&response);
    return code;
}

/* --- reading --- */

/* The lines before invalid input are still added, so the outcome does not depend on where a batch ends. */
static int stop_at_bad_input(struct upload *upload)
{
    int code = send_batch(upload);
    return code == EXIT_DONE ? EXIT_USAGE : code;
}

static int end_line(struct upload *upload)
{
    struct slice line = buffer_slice(&upload->line);
    if (line.size && line.data[line.size - 1] == '\r') line.size--;
    if (!task_body_add(&upload->batch, upload->args, line, upload->added + upload->count + 1))
        return stop_at_bad_input(upload);
    buffer_add_byte(&upload->batch, ',');
    upload->offsets[++upload->count] = upload->batch.size;
    upload->line.size = 0;
    return upload->count == QUEUE_MANY_MAX || upload->batch.size >= BATCH_BYTES ? send_batch(upload)
                                                                                : EXIT_DONE;
}

static int add_input(struct upload *upload, struct slice input)
{
    int code = EXIT_DONE;
    while (input.size && code == EXIT_DONE && !received_signal) {
        size_t available = input.size;
        struct slice part = slice_take_until(&input, '\n');
        buffer_add_slice(&upload->line, part);
        bool too_long = upload->line.size > QUEUE_PAYLOAD_MAX + strlen("\r"); /* end_line rejects it */
        if (part.size < available || too_long) code = end_line(upload);
    }
    return code;
}

static int read_input(struct upload *upload, int input)
{
    uint8_t chunk[READ_BYTES];
    int code = EXIT_DONE;
    while (code == EXIT_DONE && !received_signal) {
        /* The lines of a slow producer do not wait for a full batch. */
        if (poll(&(struct pollfd){.fd = input, .events = POLLIN}, 1, upload->count ? 0 : SIGNAL_CHECK_MS) <=
            0) {
            code = send_batch(upload);
            continue;
        }
        ssize_t size = read(input, chunk, sizeof chunk);
        if (size == 0) break;
        if (size > 0) {
            code = add_input(upload, slice_of(chunk, (size_t)size));
        } else if (errno != EINTR && errno != EAGAIN) {
            cli_message(upload->args, "cannot read standard input: %s", strerror(errno));
            code = stop_at_bad_input(upload);
        }
    }
    if (code == EXIT_DONE && upload->line.size && !received_signal) code = end_line(upload);
    return code == EXIT_DONE ? send_batch(upload) : code;
}

static void report_progress(const struct upload *upload)
{
    size_t added = upload->added;
    const char *plural = added == 1 ? "" : "s";
    if (upload->uncertain)
        cli_message(
            upload->args,
            "added %zu task%s; the next %zu may also have been added, so check the queue before you resume",
            added, plural, upload->uncertain);
    else
        cli_message(upload->args, "added %zu task%s; resume at line %zu", added, plural, added + 1);
}

int enqueue_lines(struct client *client, const struct cli_args *args)
{
    const char *file = NULL;
    int input = cli_open(args, &file);
    if (input < 0) return EXIT_USAGE;
    struct upload upload = {.client = client, .args = args};
    catch_signals();
    client_set_poll_hook(client, NULL, cancel_after_signal, &upload);
    int code = read_input(&upload, input);
    client_set_poll_hook(client, NULL, NULL, NULL);
    if (code != EXIT_DONE || received_signal) report_progress(&upload);
    buffer_free(&upload.line);
    buffer_free(&upload.batch);
    close(input);
    if (received_signal) signals_exit(received_signal);
    return code;
}
