/* coordd tasks, members and schedules: each prints all pages of a list operation, with one page in memory. */
#include "base/json_read.h"
#include "coordd/cli/cli_args.h"
#include "coordd/cli/commands/describe.h"
#include "coordd/commands.h"

#include <jansson.h>

struct paged_list {
    struct usage usage;         /* Its name is also the name of the list in a response. */
    const char *before, *after; /* the request target on both sides of the operand */
    const struct column *columns;
};

static const struct paged_list tasks = {
    .usage =
        {.name = "tasks",
         .operands = "QUEUE",
         .min_operands = 1,
         .max_operands = 1,
         .json = true,
         .text =
             "Lists the tasks of a queue that match all of the options. The table shortens long payloads "
             "and progress values. To see a whole task with its result, run coordd queue get_task QUEUE ID.",
         .options =
             {{"state", "STATE", "Only the tasks in this state, e.g. ready, claimed, done or dead", false},
              {"group", "GROUP", "Only the tasks of this task group", false},
              {"dedup-key", "KEY",
               "Only the tasks with this key. Without a client certificate, you can also write --key", true},
              {"enqueued-after", "TIME",
               "Only the tasks enqueued at this time or later, e.g. 2026-12-24T08:00:00Z", false},
              {"enqueued-before", "TIME", "Only the tasks enqueued before this time", false},
              {"search", "TEXT", "Only the tasks whose error, worker, key, group or payload contains TEXT",
               false},
              {"error", "TEXT", "Only the tasks with exactly this error", false},
              {"order", "ORDER", "Which tasks come first: oldest or newest (default: oldest)", false}}},
    .before = "/v1/queues/",
    .after = "/tasks?payload=true",
    .columns = task_columns};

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

/* Checks the filters, and adds the key. --key is that filter only if there is no certificate for it to belong to. */
static bool add_task_filters(struct cli_args *args, struct buffer *target)
{
    const char *key = cli_option(args, "dedup-key"), *short_form = cli_key_without_cert(args);
    if (key && short_form) {
        cli_message(args, "without --cert, --key is the same as --dedup-key; specify only one of them");
        return false;
    }
    if (short_form) {
        key = short_form;
        args->cluster.key = NULL;
    }
    const char *group = cli_option(args, "group");
    if ((key && !*key) || (group && !*group)) { /* An unset variable must not select every customer. */
        cli_message(args, "the %s is empty; to list all tasks, omit that option",
                    key && !*key ? "key" : "group");
        return false;
    }
    if (key) target_add(target, "&key=%s", key);
    return true;
}

static bool build_target(const struct paged_list *list, struct cli_args *args, struct buffer *target)
{
    buffer_add_text(target, list->before);
    if (args->operands[0]) target_add(target, "%s", args->operands[0]);
    buffer_add_text(target, list->after);
    cli_parameters(args, target);
    target_parameter(target, "limit");
    buffer_add_text(target, "1000");
    return list != &tasks || add_task_filters(args, target);
}

/* Replaces `page`, which is empty at first, with the next page. */
static bool read_page(struct client *client, const char *first, struct response *page)
{
    struct buffer target = {0};
    const char *cursor = response_string(page, "cursor");
    buffer_add_text(&target, first);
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

static int print_pages(struct client *client, const struct paged_list *list, const struct cli_args *args,
                       const char *target)
{
    struct response page = {0};
    struct table_layout layout = {0};
    bool done;
    while ((done = read_page(client, target, &page))) {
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
    struct buffer target = {0};
    if (build_target(list, &args, &target)) {
        struct client *client = cli_client(&args);
        code = client ? print_pages(client, list, &args, target_text(&target)) : EXIT_NO_RESPONSE;
        client_close(client);
    }
    buffer_free(&target);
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
