/* coordd du: shows which paths use the storage. */
#include "base/memory.h"
#include "coordd/cli/commands/key_pages.h"
#include "coordd/cli/table.h"
#include "coordd/commands.h"

#include <jansson.h>

static const struct usage usage = {
    .name = "du",
    .operands = "[PATH]",
    .max_operands = 1,
    .json = true,
    .text = "Shows the size and the number of the objects under PATH, such as /kv/, /kv/team-a/ or "
            "/queues/ (default: /). The first row is PATH itself, and its children follow, largest first.\n\n"
            "To limit the size, see `coordd call quota.put --help`."};

static const struct column columns[] = {
    {"SIZE", "bytes", COLUMN_BYTES}, {"COUNT", "count", COLUMN_NUMBER}, {"PATH", "path", COLUMN_TEXT}, {0}};

static bool fetch_children(struct client *client, const char *path, json_t *children,
                           struct response *response)
{
    const json_t *cursor = NULL;
    do {
        struct buffer target = {0};
        target_add(&target, "/v1/usage?limit=1000&path=%s", path);
        if (cursor) key_add_cursor(&target, cursor);
        bool done = client_send(client, &(struct request){.target = target_text(&target)}, response);
        buffer_free(&target);
        if (!done) return false;
        json_array_extend(children, json_object_get(response->json, "children"));
        cursor = json_object_get(response->json, "cursor");
    } while (cursor && !json_is_null(cursor));
    return true;
}

struct place {
    json_int_t bytes;
    size_t index;
};

static int largest_first(const void *one, const void *other)
{
    const struct place *a = one, *b = other;
    if (a->bytes != b->bytes) return a->bytes > b->bytes ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

static void print(const struct cli_args *args, const json_t *total, const json_t *children)
{
    size_t count = json_array_size(children);
    struct place *places = memory_new((count + 1) * sizeof *places);
    json_t *rows = json_pack("[{sO?sO?sO?}]", "path", table_value(total, "path"), "bytes",
                             table_value(total, "bytes"), "count", table_value(total, "count"));
    for (size_t i = 0; i < count; i++)
        places[i] = (struct place){json_integer_value(table_value(json_array_get(children, i), "bytes")), i};
    qsort(places, count, sizeof *places, largest_first);
    for (size_t i = 0; i < count; i++) json_array_append(rows, json_array_get(children, places[i].index));
    if (args->json)
        table_write_json(stdout, rows);
    else
        table_write(stdout, columns, rows);
    if (json_is_false(table_value(total, "complete")))
        cli_message(args, "warning: not everything has been counted, so these numbers are lower bounds");
    json_decref(rows);
    free(places);
}

int du_command(int argc, char **argv)
{
    struct cli_args args;
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    struct response response = {0};
    json_t *children = json_array();
    bool done = fetch_children(client, args.operands[0] ? args.operands[0] : "/", children, &response);
    code = done ? EXIT_DONE : cli_failed(&args, &response);
    if (done) print(&args, response.json, children);
    json_decref(children);
    response_free(&response);
    client_close(client);
    return code;
}
