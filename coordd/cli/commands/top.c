/* coordd top: shows nodes, queues, locks, elections and groups on one screen. */
#include "base/units.h"
#include "coord/codec/time_text.h"
#include "coordd/cli/http/events.h"
#include "coordd/cli/http/read_queue.h"
#include "coordd/cli/cli_args.h"
#include "coordd/cli/commands/lists.h"
#include "coordd/cli/commands/status.h"
#include "coordd/commands.h"

#include <jansson.h>
#include <sys/ioctl.h>
#include <unistd.h>

static const struct usage usage = {
    .name = "top",
    .operands = "",
    .text =
        "Shows the problems, the nodes, and the busiest clients, queues, workers, locks, elections and "
        "groups, "
        "and refreshes the screen until "
        "you press Ctrl-C. The screen lists the workers of the 20 busiest queues, starting with those that "
        "have held a task longest. If standard output is not a terminal, it prints the complete lists once.",
    .options = {{"every", "DURATION", "Time between refreshes, at least 100ms (default: 2s)", true}}};

static const struct list listed_workers = {.title = "workers",
                                           .order = "rank",
                                           .columns =
                                               (const struct column[]){{"WORKER", "worker", COLUMN_EXCERPT},
                                                                       {"QUEUE", "queue", COLUMN_TEXT},
                                                                       {"STATE", "state", COLUMN_TEXT},
                                                                       {"SINCE", "since", COLUMN_TEXT},
                                                                       {"TASKS", "claimed", COLUMN_NUMBER},
                                                                       {0}}};

enum { QUEUES, WORKERS, LISTS = 5 };
enum { INTERVAL_MIN_MS = 100, SCREEN_QUEUES = 20 /* A screen shows the workers of this many queues. */ };
static const struct list *const lists[LISTS] = {
    [QUEUES] = &listed_queues, [WORKERS] = &listed_workers, &listed_locks, &listed_elections, &listed_groups};

/* Moves the `count` rows with the largest list->order values to the front, in descending order. */
static void sort(const struct list *list, json_t *rows, size_t count)
{
    for (size_t i = 0; i < count && i < json_array_size(rows); i++) {
        size_t best = i;
        for (size_t j = i + 1; j < json_array_size(rows); j++)
            if (json_integer_value(table_value(json_array_get(rows, j), list->order)) >
                json_integer_value(table_value(json_array_get(rows, best), list->order)))
                best = j;
        json_t *row = json_incref(json_array_get(rows, best));
        json_array_remove(rows, best);
        json_array_insert_new(rows, i, row);
    }
}

/* Prints at most `max_rows` rows, or all rows if it is 0. */
static void write_list(FILE *out, const struct list *list, json_t *rows, size_t max_rows)
{
    size_t size = json_array_size(rows), left_out = max_rows && size > max_rows ? size - max_rows : 0;
    fputc('\n', out);
    sort(list, rows, max_rows);
    while (json_array_size(rows) > size - left_out) json_array_remove(rows, json_array_size(rows) - 1);
    table_write(out, list->columns, rows);
    if (left_out) fprintf(out, "and %zu more %s\n", left_out, list->title);
}

/* Reports a failed request: on the screen while it is being refreshed, and otherwise on standard error. */
static int report(FILE *out, const struct cli_args *args, const char *title, const struct response *response)
{
    struct buffer line = {0};
    buffer_printf(&line, "cannot list the %s: ", title);
    table_add_text(&line, response->reason);
    buffer_add_text(&line, response_hint(response));
    if (out == stdout)
        cli_message(args, "%s", target_text(&line));
    else
        fprintf(out, "%s\n", target_text(&line));
    buffer_free(&line);
    return cli_exit_code(args, response);
}

/* Workers that may be stuck come first, then those that wait, and then those that were seen most recently. */
static json_int_t worker_rank(const json_t *worker)
{
    const char *state = json_string_value(json_object_get(worker, "state"));
    const char *since = json_string_value(json_object_get(worker, "since"));
    uint64_t since_ms;
    if (!state || !since || !time_from_text(slice_text(since), &since_ms)) return 0;
    if (strcmp(state, "working") == 0) return INT64_MAX - (json_int_t)since_ms;
    return strcmp(state, "waiting") == 0 ? INT64_MAX / 2 : (json_int_t)since_ms;
}

/* The queue's first page is the next response of `reads`. */
static bool add_workers(struct client *client, struct read_queue *reads, json_t *queue, json_t *rows,
                        struct response *page)
{
    struct buffer target = {0};
    bool done = read_queue_next(reads, client, page);
    while (done) {
        const json_t *workers = json_object_get(page->json, "workers");
        for (size_t i = 0; i < json_array_size(workers); i++) {
            json_t *worker = json_array_get(workers, i);
            json_object_set(worker, "queue", queue);
            json_object_set_new(worker, "rank", json_integer(worker_rank(worker)));
            json_array_append(rows, worker);
        }
        const char *cursor = response_string(page, "cursor");
        if (!*cursor) break;
        target.size = 0;
        target_add(&target, "/v1/queues/%s/workers?limit=1000&cursor=%s", json_string_value(queue), cursor);
        done = client_send(client, &(struct request){.target = target_text(&target)}, page);
    }
    buffer_free(&target);
    return done || page->status == 404; /* The queue was deleted in the meantime. */
}

/* Returns the workers of the `max_queues` busiest queues, or of all if that is 0. Returns NULL on failure. */
static json_t *fetch_workers(struct client *client, json_t *queues, size_t max_queues,
                             struct response *response)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(queues); i++) {
        json_t *queue = json_array_get(queues, i);
        json_int_t load = json_integer_value(table_value(queue, "ready")) +
                          json_integer_value(table_value(queue, "claimed")) +
                          json_integer_value(table_value(queue, "waiting_claims"));
        json_object_set_new(queue, "load", json_integer(load));
    }
    sort(&(struct list){.order = "load"}, queues, max_queues);
    size_t count = max_queues ? lesser(max_queues, json_array_size(queues)) : json_array_size(queues);
    struct read_queue reads = {0};
    for (size_t i = 0; i < count; i++) {
        const char *name = json_string_value(json_object_get(json_array_get(queues, i), "queue"));
        if (name)
            read_queue_add(&reads,
                           (struct queued_read){"queue.list_workers", slice_text(name), {{"limit", "1000"}}});
    }
    for (size_t i = 0; rows && i < count; i++) {
        json_t *name = json_object_get(json_array_get(queues, i), "queue");
        if (!json_is_string(name) || add_workers(client, &reads, name, rows, response)) continue;
        json_decref(rows);
        rows = NULL;
    }
    read_queue_free(&reads);
    return rows;
}

/* Prints nothing if the caller may not see the clients. */
static void write_clients(FILE *out, struct client *client)
{
    enum { SHOWN = 5 };
    static const struct column columns[] = {{"CLIENT", "identity", COLUMN_TEXT},
                                            {"ADDRESS", "address", COLUMN_TEXT},
                                            {"REQUESTS", "requests", COLUMN_NUMBER},
                                            {"ERRORS", "errors", COLUMN_NUMBER},
                                            {"REJECTED", "rejected", COLUMN_NUMBER},
                                            {"SENT", "bytes_in", COLUMN_BYTES},
                                            {"RECEIVED", "bytes_out", COLUMN_BYTES},
                                            {"LATEST", "operation", COLUMN_TEXT},
                                            {0}};
    static const struct list clients = {.title = "clients", .order = "requests", .columns = columns};
    struct response response = {0};
    client_send(client, &(struct request){.target = "/v1/clients", .until_ms = 1}, &response);
    json_t *rows = json_object_get(response.json, "clients");
    if (json_array_size(rows)) {
        fprintf(out, "\nclients of %s in the last %s:", response_string(&response, "node"),
                units_duration(response_number(&response, "passed_ms")).text);
        write_list(out, &clients, rows, out == stdout ? 0 : SHOWN);
    }
    response_free(&response);
}

/* Prints the status and the clients, and returns the number of lines. */
static size_t write_head(FILE *out, struct client *client, const struct response *status)
{
    char *text = NULL;
    size_t size = 0, lines = 0;
    FILE *head = out == stdout ? out : open_memstream(&text, &size);
    if (!head) abort();
    status_write(head, client, status, STATUS_BRIEF);
    write_clients(head, client);
    if (head == out) return 0; /* Only a screen has a limited number of lines. */
    fclose(head);
    for (size_t i = 0; i < size; i++) lines += text[i] == '\n';
    fputs(text, out);
    free(text);
    return lines;
}

/* Prints the status and all non-empty lists, and returns the exit code. The lists share `lines` lines equally; 0 means no limit. */
static int write_all(FILE *out, const struct cli_args *args, struct client *client, struct response *response,
                     size_t lines)
{
    json_t *rows[LISTS];
    size_t used = 0, max_rows = 0;
    int code = EXIT_DONE;
    if (!status_fetch(client, response)) return report(out, args, "nodes", response);
    bool has_leader = *response_string(response, "leader");
    size_t head = write_head(out, client, response) + 1;
    if (!has_leader) return EXIT_NO_RESPONSE; /* The lists would only time out. */
    for (size_t i = 0; i < LISTS; i++) {
        if (code == EXIT_NO_RESPONSE) /* After one list has timed out, the others would too. */
            rows[i] = NULL;
        else if (i == WORKERS)
            rows[i] = fetch_workers(client, rows[QUEUES], lines ? SCREEN_QUEUES : 0, response);
        else
            rows[i] = events_current_objects(client, lists[i]->prefix, response);
        if (!rows[i]) code = report(out, args, lists[i]->title, response);
        head += !rows[i];
        list_remove_unused(lists[i], rows[i]);
        used += json_array_size(rows[i]) > 0;
    }
    if (lines && used) max_rows = lines > head ? (lines - head) / used : 0;
    /* Each list also needs a blank line, a heading and the "and N more" line. */
    if (lines) max_rows = max_rows > 4 ? max_rows - 3 : 1;
    for (size_t i = 0; i < LISTS; i++) {
        if (json_array_size(rows[i])) write_list(out, lists[i], rows[i], max_rows);
        json_decref(rows[i]);
    }
    return code;
}

/* Replaces the screen contents with `text`, clipped to the size of the terminal. */
static void show(const char *text, const struct winsize *size)
{
    fputs("\033[H", stdout);
    for (unsigned row = 0; *text && row + 1 < size->ws_row; row++) {
        unsigned column = 0;
        for (; *text && *text != '\n'; text++) {
            column += (*text & 0xc0) != 0x80;
            if (column <= size->ws_col) putchar(*text);
        }
        fputs("\033[K\n", stdout);
        text += *text == '\n';
    }
    fputs("\033[J", stdout);
    fflush(stdout);
}

static void refresh(const struct cli_args *args, struct client *client, struct response *response)
{
    char *text = NULL;
    size_t text_size = 0;
    struct winsize size = {.ws_row = 24, .ws_col = 80};
    ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    FILE *out = open_memstream(&text, &text_size);
    if (!out) abort();
    write_all(out, args, client, response, size.ws_row);
    fclose(out);
    show(text, &size);
    free(text);
}

int top_command(int argc, char **argv)
{
    struct cli_args args;
    struct response response = {0};
    uint64_t interval_ms;
    int code = EXIT_USAGE;
    if (!cli_read(&args, &usage, argc, argv, &code) || !cli_duration(&args, "every", 2000, &interval_ms))
        return code;
    if (interval_ms < INTERVAL_MIN_MS) {
        cli_message(&args, "--every must be at least 100ms");
        return EXIT_USAGE;
    }
    args.cluster.accepts_any = true;
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    if (isatty(STDOUT_FILENO)) {
        fputs("\033[2J", stdout);
        while (refresh(&args, client, &response), !response.permanent)
            client_pause(client, boot_ms() + interval_ms);
        code = EXIT_NO_RESPONSE;
    } else {
        code = write_all(stdout, &args, client, &response, 0);
    }
    response_free(&response);
    client_close(client);
    return code;
}
