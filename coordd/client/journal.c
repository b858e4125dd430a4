/* coordd events: what happened to the cluster itself. */
#include "coordd/client/cli_args.h"
#include "coordd/client/table.h"
#include "coordd/commands.h"

#include <jansson.h>

static const struct usage usage = {
    .name = "events",
    .operands = "",
    .json = true,
    .text =
        "Lists cluster events, newest first: leader changes, members, disks, backups, and the audit trail\n"
        "of the actions that need the manage or operate permission.",
    .options = {{"kind", "KIND", "leader, member, level, disk, backup or action", false},
                {"limit", "N", "at most that many, 100 unless given", false}}};

static const struct column columns[] = {{"TIME", "time", COLUMN_TEXT},
                                        {"KIND", "kind", COLUMN_TEXT},
                                        {"OF", "path", COLUMN_TEXT},
                                        {"WHAT", "operation", COLUMN_TEXT},
                                        {"BY", "by", COLUMN_TEXT},
                                        {"WHY", "reason", COLUMN_TEXT},
                                        {"DETAIL", "detail", COLUMN_TEXT},
                                        {"ARGUMENTS", "arguments", COLUMN_TEXT},
                                        {0}};

/* A page can hold fewer entries than the limit if their arguments are large, so follow the cursor. */
static bool fetch(struct client *client, const struct cli_args *line, size_t limit, json_t *events,
                  struct answer *answer)
{
    struct buffer target = {0};
    bool done;
    do {
        target.size = 0;
        target_add(&target, "/v1/events?cursor=%s", answer_text(answer, "cursor"));
        cli_parameters(line, &target);
        done = client_ask(client, &(struct request){.target = target_text(&target)}, answer);
        const json_t *page = json_object_get(answer->json, "events");
        for (size_t i = 0; i < json_array_size(page) && json_array_size(events) < limit; i++)
            json_array_append(events, json_array_get(page, i));
    } while (done && json_array_size(events) < limit && *answer_text(answer, "cursor"));
    buffer_free(&target);
    return done;
}

int events_command(int argc, char **argv)
{
    enum { DEFAULT_LIMIT = 100 };
    struct cli_args line;
    struct answer answer = {0};
    unsigned long limit;
    int code;
    if (!cli_read(&line, &usage, argc, argv, &code)) return code;
    if (!line_count(&line, "limit", &limit)) return EXIT_USAGE;
    struct client *client = cli_client(&line);
    if (!client) return EXIT_NO_ANSWER;
    json_t *events = json_array();
    bool done = fetch(client, &line, limit ? limit : DEFAULT_LIMIT, events, &answer);
    code = done ? EXIT_DONE : cli_failed(&line, &answer);
    if (done && line.json) table_write_json(stdout, events);
    if (done && !line.json) table_write(stdout, columns, events);
    json_decref(events);
    answer_free(&answer);
    client_close(client);
    return code;
}
