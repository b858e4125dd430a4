/* coordd locks, elections, queues and groups: each prints a table of the existing objects of its type. */
#include "coordd/cli/commands/lists.h"

#include "coordd/cli/http/events.h"
#include "coordd/cli/cli_args.h"
#include "coordd/commands.h"

const struct list listed_locks = {.title = "locks",
                                  .prefix = "/locks/",
                                  .order = "waiter_count",
                                  .in_use = "used",
                                  .or_in_use = "waiter_count",
                                  .columns =
                                      (const struct column[]){{"LOCK", "name", COLUMN_TEXT},
                                                              {"MODE", "mode", COLUMN_TEXT},
                                                              {"HOLDER", "holders.0.owner", COLUMN_TEXT},
                                                              {"HELD", "used", COLUMN_NUMBER},
                                                              {"WAITING", "waiter_count", COLUMN_NUMBER},
                                                              {"SINCE", "holders.0.since", COLUMN_TEXT},
                                                              {0}}};

const struct list listed_elections = {
    .title = "elections",
    .prefix = "/elections/",
    .order = "candidate_count",
    .in_use = "leader.token",
    .or_in_use = "candidate_count",
    .columns = (const struct column[]){{"ELECTION", "name", COLUMN_TEXT},
                                       {"LEADER", "leader.candidate", COLUMN_TEXT},
                                       {"VALUE", "leader.value", COLUMN_TEXT},
                                       {"WAITING", "candidate_count", COLUMN_NUMBER},
                                       {"SINCE", "leader.since", COLUMN_TEXT},
                                       {0}}};

const struct list listed_queues = {.title = "queues",
                                   .prefix = "/queues/",
                                   .order = "ready",
                                   .columns =
                                       (const struct column[]){{"QUEUE", "queue", COLUMN_TEXT},
                                                               {"READY", "ready", COLUMN_NUMBER},
                                                               {"CLAIMED", "claimed", COLUMN_NUMBER},
                                                               {"SCHEDULED", "scheduled", COLUMN_NUMBER},
                                                               {"BLOCKED", "blocked", COLUMN_NUMBER},
                                                               {"DONE", "done", COLUMN_NUMBER},
                                                               {"DEAD", "dead", COLUMN_NUMBER},
                                                               {"PAUSED", "paused", COLUMN_TEXT},
                                                               {"OLDEST", "oldest_ready_ms", COLUMN_DURATION},
                                                               {0}}};

const struct list listed_groups = {.title = "groups",
                                   .prefix = "/groups/",
                                   .order = "alive",
                                   .columns = (const struct column[]){{"GROUP", "group", COLUMN_TEXT},
                                                                      {"ALIVE", "alive", COLUMN_NUMBER},
                                                                      {"ELIGIBLE", "eligible", COLUMN_NUMBER},
                                                                      {"SUSPECT", "suspect", COLUMN_NUMBER},
                                                                      {"FAILED", "failed", COLUMN_NUMBER},
                                                                      {"LEFT", "left", COLUMN_NUMBER},
                                                                      {"LEADER", "leader", COLUMN_TEXT},
                                                                      {0}}};

void list_remove_unused(const struct list *list, json_t *rows)
{
    for (size_t i = json_array_size(rows); list->in_use && i-- > 0;) {
        const json_t *row = json_array_get(rows, i);
        if (!json_integer_value(table_value(row, list->in_use)) &&
            !json_integer_value(table_value(row, list->or_in_use)))
            json_array_remove(rows, i);
    }
}

/* Replaces each lock of several holders with one row for each of them. */
static json_t *split_by_holder(const struct cli_args *args, json_t *locks)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(locks); i++) {
        json_t *lock = json_array_get(locks, i), *holders = json_object_get(lock, "holders");
        json_int_t unlisted = json_integer_value(json_object_get(lock, "used"));
        if (!json_array_size(holders)) json_array_append(rows, lock);
        for (size_t n = 0; n < json_array_size(holders); n++) {
            json_t *row = json_copy(lock), *holder = json_array_get(holders, n);
            json_object_set_new(row, "holders", json_pack("[O]", holder));
            json_array_append_new(rows, row);
            unlisted -= json_integer_value(json_object_get(holder, "permits"));
        }
        if (unlisted > 0)
            cli_message(args, "a node lists only the first %zu holders of %s", json_array_size(holders),
                        json_string_value(json_object_get(lock, "name")));
    }
    json_decref(locks);
    return rows;
}

static int show(const struct list *list, const char *text, int argc, char **argv)
{
    const struct usage usage = {
        .name = list->title, .operands = "[PREFIX]", .max_operands = 1, .json = true, .text = text};
    struct cli_args args;
    struct response response = {0};
    struct buffer prefix = {0};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    buffer_printf(&prefix, "%s%s", list->prefix, args.operands[0] ? args.operands[0] : "");
    json_t *rows = events_current_objects(client, target_text(&prefix), &response);
    code = rows ? EXIT_DONE : cli_failed(&args, &response);
    list_remove_unused(list, rows);
    if (rows && !args.json && list == &listed_locks) rows = split_by_holder(&args, rows);
    if (rows && args.json) table_write_json(stdout, rows);
    if (rows && !args.json) table_write(stdout, list->columns, rows);
    json_decref(rows);
    response_free(&response);
    buffer_free(&prefix);
    client_close(client);
    return code;
}

int locks_command(int argc, char **argv)
{
    return show(&listed_locks,
                "Lists the locks that are held or have waiters, with one row for each holder. PREFIX selects "
                "the names that start with it.",
                argc, argv);
}

int elections_command(int argc, char **argv)
{
    return show(
        &listed_elections,
        "Lists the elections that have a leader or candidates. PREFIX selects the names that start with it.",
        argc, argv);
}

int queues_command(int argc, char **argv)
{
    return show(&listed_queues,
                "Lists the task queues, with the number of tasks in each state. PREFIX selects the names "
                "that start with it.",
                argc, argv);
}

int groups_command(int argc, char **argv)
{
    return show(&listed_groups,
                "Lists the groups, with the number of members in each state. PREFIX selects the names that "
                "start with it.",
                argc, argv);
}
