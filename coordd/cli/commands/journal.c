/* coordd events: lists the events of the cluster itself, such as leader changes. */
#include "coordd/cli/cli_args.h"
#include "coordd/cli/table.h"
#include "coordd/commands.h"

#include <jansson.h>

static const struct usage usage = {
    .name = "events",
    .operands = "",
    .json = true,
    .text =
        "Lists cluster events, newest first: leader changes, members, disks, backups, and the audit trail "
        "of the actions that need the manage or operate permission.",
    .options = {
        {"kind", "KIND",
         "List only one kind: leader, member, level, disk, backup or action (default: all kinds)", false},
        {"since-time", "TIME", "List only the events after this time, e.g. 2026-12-24T08:00:00Z", false},
        {"until-time", "TIME", "List only the events at or before this time", false},
        {"path", "PATH",
         "List only the events of this object and of those below it, e.g. /cluster/members/n2", false},
        {"limit", "N", "List at most N events (default: 100)", false}}};

static const struct column columns[] = {{"TIME", "time", COLUMN_TEXT},
                                        {"KIND", "kind", COLUMN_TEXT},
                                        {"PATH", "path", COLUMN_TEXT},
                                        {"OPERATION", "operation", COLUMN_TEXT},
                                        {"BY", "by", COLUMN_TEXT},
                                        {"REASON", "reason", COLUMN_TEXT},
                                        {"DETAIL", "detail", COLUMN_TEXT},
                                        {"ARGUMENTS", "arguments", COLUMN_TEXT},
                                        {0}};

/* A page can hold fewer entries than the limit if their arguments are large, so follow the cursor. */
static bool fetch(struct client *client, const struct cli_args *args, size_t limit, json_t *events,
                  struct response *response)
{
    struct buffer target = {0};
    bool done;
    do {
        target.size = 0;
        target_add(&target, "/v1/events?cursor=%s", response_string(response, "cursor"));
        cli_parameters(args, &target);
        done = client_send(client, &(struct request){.target = target_text(&target)}, response);
        const json_t *page = json_object_get(response->json, "events");
        for (size_t i = 0; i < json_array_size(page) && json_array_size(events) < limit; i++)
            json_array_append(events, json_array_get(page, i));
    } while (done && json_array_size(events) < limit && *response_string(response, "cursor"));
    buffer_free(&target);
    return done;
}

int events_command(int argc, char **argv)
{
    enum { DEFAULT_LIMIT = 100 };
    struct cli_args args;
    struct response response = {0};
    unsigned long limit;
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    if (!cli_count(&args, "limit", &limit)) return EXIT_USAGE;
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    json_t *events = json_array();
    bool done = fetch(client, &args, limit ? limit : DEFAULT_LIMIT, events, &response);
    code = done ? EXIT_DONE : cli_failed(&args, &response);
    if (done && args.json) table_write_json(stdout, events);
    if (done && !args.json) table_write(stdout, columns, events);
    json_decref(events);
    response_free(&response);
    client_close(client);
    return code;
}
