/* coordd tasks, members and schedules: each prints all pages of a list operation, with one page in memory. */
#include "base/json_read.h"
#include "coordd/cli/cli_args.h"
#include "coordd/cli/table.h"
#include "coordd/commands.h"

#include <jansson.h>

struct paged_list {
    struct usage usage;         /* Its name is also the name of the list in a response. */
    const char *before, *after; /* the request target on both sides of the operand */
    const struct column *columns;
};

static const struct paged_list tasks = {
    .usage = {.name = "tasks",
              .operands = "QUEUE",
              .min_operands = 1,
              .max_operands = 1,
              .json = true,
              .text = "Lists the tasks of a queue. The table shortens long payloads and errors. To see a "
                      "whole task with "
                      "its result, run coordd queue get_task QUEUE ID.",
              .options = {{"state", "STATE",
                           "Only the tasks in this state, e.g. ready, claimed, done or dead", false}}},
    .before = "/v1/queues/",
    .after = "/tasks?payload=true",
    .columns = (const struct column[]){{"TASK", "id", COLUMN_TEXT},
                                       {"STATE", "state", COLUMN_TEXT},
                                       {"ATTEMPTS", "attempts", COLUMN_NUMBER},
                                       {"WORKER", "worker", COLUMN_TEXT},
                                       {"SINCE", "since", COLUMN_TEXT},
                                       {"PAYLOAD", "payload", COLUMN_EXCERPT},
                                       {"ERROR", "error", COLUMN_EXCERPT},
                                       {0}}};

static const struct paged_list members = {
    .usage =
        {.name = "members",
         .operands = "GROUP",
         .min_operands = 1,
         .max_operands = 1,
         .json = true,
         .text =
             "Lists the members of a group, including those that have failed or left. For the nodes of the "
             "cluster, run coordd status.",
         .options = {{"state", "STATE", "Only the members in this state, e.g. alive, suspect or failed",
                      false}}},
    .before = "/v1/groups/",
    .after = "/members",
    .columns = (const struct column[]){{"MEMBER", "id", COLUMN_TEXT},
                                       {"STATE", "state", COLUMN_TEXT},
                                       {"ADDRESS", "address", COLUMN_TEXT},
                                       {"ZONE", "zone", COLUMN_TEXT},
                                       {"HEALTH", "health", COLUMN_TEXT},
                                       {"ELIGIBLE", "eligible", COLUMN_TEXT},
                                       {"LEADER", "leads", COLUMN_TEXT},
                                       {"SINCE", "since", COLUMN_TEXT},
                                       {0}}};

static const struct paged_list schedules = {
    .usage = {.name = "schedules",
              .operands = "[PREFIX]",
              .max_operands = 1,
              .json = true,
              .text = "Lists the schedules, with their next times and the outcomes of their last runs. "
                      "PREFIX selects the "
                      "names that start with it."},
    .before = "/v1/schedules?prefix=",
    .after = "",
    .columns = (const struct column[]){{"SCHEDULE", "schedule", COLUMN_TEXT},
                                       {"QUEUE", "queue", COLUMN_TEXT},
                                       {"CRON", "cron", COLUMN_TEXT},
                                       {"EVERY", "every_ms", COLUMN_DURATION},
                                       {"ZONE", "time_zone", COLUMN_TEXT},
                                       {"PAUSED", "paused", COLUMN_TEXT},
                                       {"NEXT", "next", COLUMN_TEXT},
                                       {"LAST", "last_outcome", COLUMN_TEXT},
                                       {0}}};

/* Replaces `page`, which is empty at first, with the next page. */
static bool read_page(struct client *client, const struct paged_list *list, const struct cli_args *args,
                      struct response *page)
{
    struct buffer target = {0};
    const char *cursor = response_string(page, "cursor");
    buffer_add_text(&target, list->before);
    if (args->operands[0]) target_add(&target, "%s", args->operands[0]);
    buffer_add_text(&target, list->after);
    cli_parameters(args, &target);
    target_parameter(&target, "limit");
    buffer_add_text(&target, "1000");
    if (*cursor) target_add(&target, "&cursor=%s", cursor);
    bool done = client_send(client, &(struct request){.target = target_text(&target)}, page);
    buffer_free(&target);
    return done;
}

static void print_json_rows(const struct response *page, const char *name)
{
    struct arena arena = {0};
    struct slice row, rows = json_inside(json_member(json_trim(buffer_slice(&page->body)), name, &arena));
    while (json_next(&rows, NULL, &row)) table_write_json_text(stdout, row);
    arena_free(&arena);
}

static int print_pages(struct client *client, const struct paged_list *list, const struct cli_args *args)
{
    struct response page = {0};
    struct table_layout layout = {0};
    bool done;
    while ((done = read_page(client, list, args, &page))) {
        const json_t *rows = json_object_get(page.json, list->usage.name);
        bool last = !*response_string(&page, "cursor");
        if (args->json && json_array_size(rows)) print_json_rows(&page, list->usage.name);
        if (!args->json && (json_array_size(rows) || last))
            table_write_part(stdout, list->columns, rows, &layout);
        if (fflush(stdout) || ferror(stdout) || last) break;
    }
    int code = done ? EXIT_DONE : cli_failed(args, &page);
    response_free(&page);
    return code;
}

static int show(const struct paged_list *list, int argc, char **argv)
{
    struct cli_args args;
    int code;
    if (!cli_read(&args, &list->usage, argc, argv, &code)) return code;
    struct client *client = cli_client(&args);
    code = client ? print_pages(client, list, &args) : EXIT_NO_RESPONSE;
    client_close(client);
    return code;
}

int tasks_command(int argc, char **argv)
{
    return show(&tasks, argc, argv);
}

int members_command(int argc, char **argv)
{
    return show(&members, argc, argv);
}

int schedules_command(int argc, char **argv)
{
    return show(&schedules, argc, argv);
}
