#include "coordd/cli/commands/enqueue_lines.h"

#include "base/lines.h"
#include "coord/codec/time_text.h"
#include "coord/primitive/queue/queue.h"
#include "coordd/cli/commands/task_body.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/table.h"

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
    struct lines lines;
    struct buffer batch;                /* tasks as JSON, each followed by a comma */
    size_t offsets[QUEUE_MANY_MAX + 1]; /* where each task starts in the batch, and where the last one ends */
    size_t numbers[QUEUE_MANY_MAX];     /* the line of each task in the batch */
    size_t count;                       /* tasks in the batch */
    size_t last_line;                   /* of the last task that was added */
    size_t first_blank;                 /* the first blank line that became a task, or 0 */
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
            upload->last_line = upload->numbers[first - 1];
            code = print_ids(upload, &response);
        } else if (count > 1 && !response.maybe_applied &&
                   (response.status == 400 || response.status == 413 || response_is_rejection(&response))) {
            count /= 2;
        } else {
            code = cli_failed(upload->args, &response);
            if (code == EXIT_NO_RESPONSE || response.maybe_applied) upload->uncertain = count;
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

static int add_line(struct upload *upload)
{
    const struct lines *lines = &upload->lines;
    bool is_blank = !text_trim(lines->text).size;
    if (is_blank && cli_option(upload->args, "json")) return EXIT_DONE;
    if (is_blank && !upload->first_blank) upload->first_blank = lines->number;
    if (!task_body_add(&upload->batch, upload->args, lines->text, lines->number))
        return stop_at_bad_input(upload);
    buffer_add_byte(&upload->batch, ',');
    upload->numbers[upload->count] = lines->number;
    upload->offsets[++upload->count] = upload->batch.size;
    return upload->count == QUEUE_MANY_MAX || upload->batch.size >= BATCH_BYTES ? send_batch(upload)
                                                                                : EXIT_DONE;
}

static int add_lines(struct upload *upload)
{
    int code = EXIT_DONE;
    while (code == EXIT_DONE && !received_signal && lines_next(&upload->lines)) code = add_line(upload);
    if (!*upload->lines.error) return code;
    cli_message(upload->args, "line %llu is invalid: %s", upload->lines.number, upload->lines.error);
    return stop_at_bad_input(upload);
}

static int read_input(struct upload *upload, int input)
{
    uint8_t chunk[READ_BYTES];
    int code = EXIT_DONE;
    while (code == EXIT_DONE && !received_signal && !upload->lines.ended) {
        /* The lines of a slow producer do not wait for a full batch. */
        if (poll(&(struct pollfd){.fd = input, .events = POLLIN}, 1, upload->count ? 0 : SIGNAL_CHECK_MS) <=
            0) {
            code = send_batch(upload);
            continue;
        }
        ssize_t size = read(input, chunk, sizeof chunk);
        if (size >= 0) {
            lines_add(&upload->lines, slice_of(chunk, (size_t)size));
            code = add_lines(upload);
        } else if (errno != EINTR && errno != EAGAIN) {
            cli_message(upload->args, "cannot read standard input: %s", strerror(errno));
            code = stop_at_bad_input(upload);
        }
    }
    return code == EXIT_DONE ? send_batch(upload) : code;
}

static void report_progress(const struct upload *upload)
{
    size_t added = upload->added;
    const char *plural = added == 1 ? "" : "s";
    if (upload->uncertain)
        cli_message(upload->args,
                    "added %zu task%s; the next %zu may also have been added, so check the queue before you "
                    "resume at line %zu",
                    added, plural, upload->uncertain, upload->last_line + 1);
    else
        cli_message(upload->args, "added %zu task%s; resume at line %zu", added, plural,
                    upload->last_line + 1);
}

int enqueue_lines(struct client *client, const struct cli_args *args)
{
    const char *file = NULL;
    int input = cli_open(args, &file);
    if (input < 0) return EXIT_USAGE;
    struct upload upload = {.client = client, .args = args, .lines = {.max = QUEUE_PAYLOAD_MAX}};
    catch_signals();
    client_set_poll_hook(client, NULL, cancel_after_signal, &upload);
    int code = read_input(&upload, input);
    client_set_poll_hook(client, NULL, NULL, NULL);
    if (upload.first_blank && upload.first_blank <= upload.last_line)
        cli_message(args,
                    "blank lines became tasks, first at line %zu; to skip them, filter the input with grep",
                    upload.first_blank);
    if (code != EXIT_DONE || received_signal) report_progress(&upload);
    lines_free(&upload.lines);
    buffer_free(&upload.batch);
    close(input);
    if (received_signal) signals_exit(received_signal);
    return code;
}
