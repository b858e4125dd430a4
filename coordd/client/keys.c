/* coordd get, put, delete, list: keys and their values. */
#include "coordd/client/cli_args.h"
#include "coordd/client/table.h"
#include "coordd/commands.h"

#include <jansson.h>
#include <stdlib.h>

enum { VALUE_MAX = 1 << 20 };

/* One request about the key that is the first operand; what is said of a failure is told. */
static int ask_key(struct cli_args *line, struct request *request, struct answer *answer)
{
    struct buffer target = {0}, fence = {0};
    struct client *client = cli_client(line);
    if (!client) return EXIT_NO_ANSWER;
    target_add(&target, "/v1/kv/%s", line->operands[0]);
    cli_parameters(line, &target);
    request->target = target_text(&target);
    request->fence = cli_fence(line, &fence);
    int code = client_ask(client, request, answer) ? EXIT_DONE : cli_failed(line, answer);
    buffer_free(&target);
    buffer_free(&fence);
    client_close(client);
    return code;
}

/* The body, if it is wanted. */
static int finish(const struct cli_args *line, struct answer *answer, int code, bool print)
{
    if (code == EXIT_DONE && print && line->json)
        fwrite(answer->body.data, 1, answer->body.size, stdout);
    else if (code == EXIT_DONE && print)
        cli_value(&answer->body);
    answer_free(answer);
    return code;
}

int get_command(int argc, char **argv)
{
    static const struct usage usage = {
        .name = "get",
        .operands = "KEY",
        .least = 1,
        .most = 1,
        .json = true,
        .text = "Prints the value of the key, byte for byte. Exit code 1: there is no such key.\n"
                "--json: with its revision, version and lease.",
        .options = {{"at", "REVISION", "as it was then", false},
                    {"consistency", "stale", "what the node itself knows, without a leader", false}}};
    struct cli_args line;
    struct answer answer = {0};
    int code;
    if (!cli_read(&line, &usage, argc, argv, &code)) return code;
    struct request request = {.accept = line.json ? NULL : "application/octet-stream"};
    return finish(&line, &answer, ask_key(&line, &request, &answer), true);
}

int put_command(int argc, char **argv)
{
    static const struct usage usage = {
        .name = "put",
        .operands = "KEY [VALUE]",
        .least = 1,
        .most = 2,
        .json = true,
        .text =
            "Sets the key to VALUE, or to what standard input gives. Exit code 1: a condition does not hold.",
        .options = {{"ttl", "30s", "the key ends after that", false},
                    {"lease", "LEASE", "the key ends with this lease, such as $COORD_LEASE", false},
                    {"if-match", "REVISION", "only if that is its revision", false},
                    {"if-exists", NULL, "only if it is there", false},
                    {"if-none-match", NULL, "only if it is not there", false},
                    {"fence", "LOCK:TOKEN",
                     "only while that is the lock's token, such as deploy:$COORD_TOKEN", true}}};
    struct cli_args line;
    struct answer answer = {0};
    struct buffer value = {0};
    int code;
    if (!cli_read(&line, &usage, argc, argv, &code)) return code;
    if (line.operands[1])
        buffer_add_text(&value, line.operands[1]);
    else if (!cli_input(&line, "-", VALUE_MAX, &value))
        return EXIT_REFUSED;
    struct request request = {.method = "PUT", .body = buffer_slice(&value)};
    code = finish(&line, &answer, ask_key(&line, &request, &answer), line.json);
    buffer_free(&value);
    return code;
}

int delete_command(int argc, char **argv)
{
    static const struct usage usage = {
        .name = "delete",
        .operands = "KEY",
        .least = 1,
        .most = 1,
        .json = true,
        .text =
            "Deletes the key. That it was not there is no failure. Exit code 1: a condition does not hold.",
        .options = {{"if-match", "REVISION", "only if that is its revision", false},
                    {"if-exists", NULL, "only if it is there", false},
                    {"fence", "LOCK:TOKEN",
                     "only while that is the lock's token, such as deploy:$COORD_TOKEN", true}}};
    struct cli_args line;
    struct answer answer = {0};
    int code;
    if (!cli_read(&line, &usage, argc, argv, &code)) return code;
    struct request request = {.method = "DELETE"};
    return finish(&line, &answer, ask_key(&line, &request, &answer), line.json);
}

/* Page after page, at the revision of the first. */
static bool list_all(const struct cli_args *line, struct client *client, json_t *keys, struct answer *answer)
{
    char cursor[2048] = "";
    do {
        struct buffer target = {0};
        target_add(&target, "/v1/kv?keys_only=true&limit=1000&prefix=%s",
                   line->operands[0] ? line->operands[0] : "");
        if (*cursor) target_add(&target, "&cursor=%s", cursor);
        bool done = client_ask(client, &(struct request){.target = target_text(&target)}, answer);
        buffer_free(&target);
        if (!done) return false;
        json_array_extend(keys, json_object_get(answer->json, "keys"));
        snprintf(cursor, sizeof cursor, "%s", answer_text(answer, "cursor"));
    } while (*cursor);
    return true;
}

int list_command(int argc, char **argv)
{
    static const struct usage usage = {.name = "list",
                                       .operands = "[PREFIX]",
                                       .most = 1,
                                       .json = true,
                                       .text =
                                           "Lists the keys that begin with PREFIX, without their values."};
    static const struct column columns[] = {{"KEY", "key", COLUMN_TEXT},
                                            {"SIZE", "size", COLUMN_NUMBER},
                                            {"VERSION", "version", COLUMN_NUMBER},
                                            {"REVISION", "revision", COLUMN_NUMBER},
                                            {"LEASE", "lease", COLUMN_TEXT},
                                            {"ENDS IN", "expires_in_ms", COLUMN_SPAN},
                                            {0}};
    struct cli_args line;
    struct answer answer = {0};
    int code;
    if (!cli_read(&line, &usage, argc, argv, &code)) return code;
    struct client *client = cli_client(&line);
    if (!client) return EXIT_NO_ANSWER;
    json_t *keys = json_array();
    code = list_all(&line, client, keys, &answer) ? EXIT_DONE : cli_failed(&line, &answer);
    if (code == EXIT_DONE && line.json) table_write_json(stdout, keys);
    if (code == EXIT_DONE && !line.json) table_write(stdout, columns, keys);
    json_decref(keys);
    answer_free(&answer);
    client_close(client);
    return code;
}
