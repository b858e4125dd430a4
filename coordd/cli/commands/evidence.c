#include "coordd/cli/commands/evidence.h"

#include "coordd/cli/table.h"

#include <jansson.h>

static const struct column link_columns[] = {{"FROM", "from", COLUMN_TEXT},
                                             {"TO", "link.to", COLUMN_TEXT},
                                             {"CONNECTED", "link.connected", COLUMN_TEXT},
                                             {"ROUND TRIP", "link.last_rtt_ms", COLUMN_DURATION},
                                             {"QUEUED", "link.queued_bytes", COLUMN_BYTES},
                                             {"RECONNECTIONS", "link.reconnections", COLUMN_NUMBER},
                                             {"RESTARTS", "link.restarts", COLUMN_NUMBER},
                                             {0}};
static const struct column load_columns[] = {{"NODE", "name", COLUMN_TEXT},
                                             {"ALL", "request_rate", COLUMN_NUMBER},
                                             {"BUSIEST CLIENT", "busiest_client", COLUMN_TEXT},
                                             {"ITS SHARE", "busiest_client_rate", COLUMN_NUMBER},
                                             {0}};
static const struct column lock_columns[] = {{"LOCK", "name", COLUMN_TEXT},
                                             {"WAITERS", "waiters", COLUMN_NUMBER},
                                             {"HOLDER", "holder.owner", COLUMN_TEXT},
                                             {"SINCE", "holder.since", COLUMN_TEXT},
                                             {0}};
static const struct column event_columns[] = {{"TIME", "time", COLUMN_TEXT},
                                              {"PATH", "path", COLUMN_TEXT},
                                              {"OPERATION", "operation", COLUMN_TEXT},
                                              {"BY", "by", COLUMN_TEXT},
                                              {"REASON", "reason", COLUMN_TEXT},
                                              {"DETAIL", "detail", COLUMN_TEXT},
                                              {0}};

static void print_table(const char *title, const struct column *columns, const json_t *rows)
{
    if (!json_array_size(rows)) return;
    printf("\n%s:\n", title);
    table_write(stdout, columns, rows);
}

static void print_links(const json_t *members)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i), *links = json_object_get(member, "links");
        for (size_t k = 0; k < json_array_size(links); k++)
            json_array_append_new(rows, json_pack("{sOsO}", "from", json_object_get(member, "name"), "link",
                                                  json_array_get(links, k)));
    }
    print_table("links", link_columns, rows);
    json_decref(rows);
}

/* The list is valid until the response changes. */
static const json_t *fetch_list(struct client *client, const char *target, const char *field,
                                struct response *response)
{
    client_send(client, &(struct request){.target = target, .attempt_ms = 1000, .until_ms = 1}, response);
    return json_object_get(response->json, field);
}

void evidence_print(struct client *client, const struct response *status)
{
    const json_t *members = json_object_get(status->json, "members");
    struct response response = {0};
    print_links(members);
    print_table("requests per second", load_columns, members);
    print_table("locks with waiters", lock_columns,
                fetch_list(client, "/v1/summary?consistency=stale", "locks", &response));
    print_table("latest events", event_columns,
                fetch_list(client, "/v1/events?consistency=stale&limit=8", "events", &response));
    response_free(&response);
}
