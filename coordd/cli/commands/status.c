/* coordd status: shows the nodes of the cluster. */
#include "coordd/cli/commands/status.h"

#include "coordd/cli/cli_args.h"
#include "coordd/cli/table.h"
#include "coordd/commands.h"

#include <jansson.h>

static const struct usage usage = {
    .name = "status",
    .operands = "",
    .json = true,
    .text = "Shows the problems and the nodes of the cluster, the Raft leader, and how many log entries each "
            "node is behind.\n"
            "SILENT is the time since a node last responded to the leader.\n"
            "SCRUBBED is the time since the node last verified all of its data.\n"
            "Warns about each endpoint that belongs to a different cluster.\n"
            "Exits with 1 if the cluster has no leader. For a stricter check, use `coordd doctor`."};

static const struct column columns[] = {{"NODE", "name", COLUMN_TEXT},
                                        {"ROLE", "role", COLUMN_TEXT},
                                        {"HEALTHY", "healthy", COLUMN_TEXT},
                                        {"PEER", "peer", COLUMN_TEXT},
                                        {"BEHIND", "lag", COLUMN_NUMBER},
                                        {"SILENT", "silent_ms", COLUMN_DURATION},
                                        {"VERSION", "version", COLUMN_TEXT},
                                        {"LEVEL", "level", COLUMN_NUMBER},
                                        {"SCRUBBED", "scrub_age_ms", COLUMN_DURATION},
                                        {"DISK", "disk", COLUMN_TEXT},
                                        {"FREE", "disk_free_bytes", COLUMN_BYTES},
                                        {0}};

bool status_fetch(struct client *client, struct response *response)
{
    return client_send(client, &(struct request){.target = "/v1/cluster"}, response);
}

/* The cluster status shows the node's local state, which is empty or outdated without a leader. Only a linearizable read proves that access control is off. */
static bool access_control_is_off(struct client *client, const struct response *status)
{
    struct response response = {0};
    struct request request = {.target = "/v1/auth/me", .until_ms = 1};
    bool off = json_is_false(json_object_get(status->json, "access_control")) &&
               *response_string(status, "leader") && client_send(client, &request, &response) &&
               json_is_false(json_object_get(response.json, "access_control"));
    response_free(&response);
    return off;
}

/* Prints a line that ends with a string field of the object, if it has that field. */
static void write_field(FILE *out, const char *title, const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    struct buffer line = {0};
    if (!title || !text) return;
    table_add_text(&line, title);
    buffer_add_text(&line, ": ");
    table_add_text(&line, text);
    fprintf(out, "%s\n", target_text(&line));
    buffer_free(&line);
}

/* A browser cannot open a Unix socket, so such an endpoint gets only the path. */
static void write_advice(FILE *out, const struct client *client, const json_t *problem)
{
    const char *node = client_node(client), *code = json_string_value(json_object_get(problem, "code"));
    write_field(out, "  what to do", problem, "advice");
    if (code)
        fprintf(out, "  see: %s/guide/reference/problems.html#%.*s\n",
                strncmp(node, "unix:", 5) == 0 ? "" : node,
                (int)strspn(code, "abcdefghijklmnopqrstuvwxyz0123456789_"), code);
}

static void write_problems(FILE *out, const struct client *client, const struct response *response,
                           enum status_detail detail)
{
    enum { BRIEF_PROBLEMS = 5 };
    const json_t *problems = json_object_get(response->json, "problems");
    size_t count = json_array_size(problems);
    size_t shown = detail == STATUS_BRIEF && count > BRIEF_PROBLEMS ? BRIEF_PROBLEMS : count;
    unsigned long long omitted = count - shown + response_number(response, "problems_omitted");
    for (size_t i = 0; i < shown; i++) {
        const json_t *problem = json_array_get(problems, i), *next = json_array_get(problems, i + 1);
        write_field(out, json_string_value(json_object_get(problem, "severity")), problem, "detail");
        if (detail == STATUS_ADVICE &&
            !json_equal(json_object_get(problem, "code"), json_object_get(next, "code")))
            write_advice(out, client, problem);
    }
    if (omitted) fprintf(out, "and %llu more problem%s\n", omitted, omitted == 1 ? "" : "s");
    if (count && detail == STATUS_BRIEF) fputs("run `coordd doctor` to see what to do\n", out);
}

void status_write(FILE *out, struct client *client, const struct response *response,
                  enum status_detail detail)
{
    const char *leader = response_string(response, "leader"), *note = response_string(response, "note");
    fprintf(out, "cluster %s: %s%s, term %llu\n", response_string(response, "cluster_id"),
            *leader ? "led by " : "no leader", leader, (unsigned long long)response_number(response, "term"));
    write_field(out, "label", response->json, "label");
    write_field(out, "status", response->json, "status");
    write_problems(out, client, response, detail);
    if (detail == STATUS_ADVICE) write_field(out, "last backup", response->json, "last_backup");
    if (*note) fprintf(out, "%s\n", note);
    if (access_control_is_off(client, response))
        fputs("access control is off: any client that can reach a node has full access, except to data that "
              "a port protects\n",
              out);
    table_write(out, columns, json_object_get(response->json, "members"));
}

static bool fetch_from_largest_cluster(struct client *client, struct cluster *cluster,
                                       struct response *response)
{
    if (!status_fetch(client, response)) return false;
    client_survey(client, SURVEY_ALL);
    if (!client_has_left_cluster(client)) return true;
    *cluster->id = 0;
    return status_fetch(client, response);
}

int status_command(int argc, char **argv)
{
    struct cli_args args;
    struct response response = {0};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    if (!fetch_from_largest_cluster(client, &args.cluster, &response)) {
        code = cli_failed(&args, &response);
    } else {
        code = *response_string(&response, "leader") ? EXIT_DONE : EXIT_REJECTED;
        if (args.json)
            fwrite(response.body.data, 1, response.body.size, stdout);
        else
            status_write(stdout, client, &response, STATUS_BRIEF);
    }
    response_free(&response);
    client_close(client);
    return code;
}
