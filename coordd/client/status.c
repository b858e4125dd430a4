/* coordd status: the nodes of the cluster. */
#include "coordd/client/status.h"

#include "coordd/client/cli_args.h"
#include "coordd/client/table.h"
#include "coordd/commands.h"

#include <jansson.h>

static const struct usage usage = {.name = "status",
                                   .operands = "",
                                   .json = true,
                                   .text = "Shows the nodes of the cluster, who leads, and how far the "
                                           "others are behind. Exit code 1: nobody leads."};

static const struct column columns[] = {{"NODE", "name", COLUMN_TEXT},
                                        {"ROLE", "role", COLUMN_TEXT},
                                        {"HEALTHY", "healthy", COLUMN_TEXT},
                                        {"PEER", "peer", COLUMN_TEXT},
                                        {"BEHIND", "lag", COLUMN_NUMBER},
                                        {"SILENT", "silent_ms", COLUMN_SPAN},
                                        {"VERSION", "version", COLUMN_TEXT},
                                        {"LEVEL", "level", COLUMN_NUMBER},
                                        {0}};

bool status_ask(struct client *client, struct answer *answer)
{
    return client_ask(client, &(struct request){.target = "/v1/cluster"}, answer);
}

void status_write(FILE *out, const struct answer *answer)
{
    const char *leader = answer_text(answer, "leader"), *note = answer_text(answer, "note");
    fprintf(out, "cluster %s: %s%s, term %llu\n", answer_text(answer, "cluster_id"),
            *leader ? "led by " : "nobody leads", leader, (unsigned long long)answer_number(answer, "term"));
    if (*note) fprintf(out, "%s\n", note);
    if (json_is_false(json_object_get(answer->json, "access_control")))
        fputs("access control is off: everybody who reaches a node may do everything\n", out);
    table_write(out, columns, json_object_get(answer->json, "members"));
}

int status_command(int argc, char **argv)
{
    struct cli_args line;
    struct answer answer = {0};
    int code;
    if (!cli_read(&line, &usage, argc, argv, &code)) return code;
    struct client *client = cli_client(&line);
    if (!client) return EXIT_NO_ANSWER;
    if (!status_ask(client, &answer)) {
        code = cli_failed(&line, &answer);
    } else {
        code = *answer_text(&answer, "leader") ? EXIT_DONE : EXIT_REFUSED;
        if (line.json)
            fwrite(answer.body.data, 1, answer.body.size, stdout);
        else
            status_write(stdout, &answer);
    }
    answer_free(&answer);
    client_close(client);
    return code;
}
