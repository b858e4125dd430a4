/* coordd get, put, delete and list: the commands of the key-value store. */
#include "coordd/client/cli_args.h"
#include "coordd/client/table.h"
#include "coordd/commands.h"

#include <jansson.h>
#include <stdlib.h>

enum { VALUE_MAX = 1 << 20 };

/* Sends one request for the key in the first operand. Prints any error and returns the exit code. */
static int send_key_request(struct cli_args *args, struct request *request, struct response *response)
{
    struct buffer target = {0}, fence = {0};
    struct client *client = cli_client(args);
    if (!client) return EXIT_NO_RESPONSE;
    target_add(&target, "/v1/kv/%s", args->operands[0]);
    cli_parameters(args, &target);
    request->target = target_text(&target);
    request->fence = cli_fence(args, &fence);
    int code = client_send(client, request, response) ? EXIT_DONE : cli_failed(args, response);
    buffer_free(&target);
    buffer_free(&fence);
    client_close(client);
    return code;
}

/* Prints the body of a successful response if `print` is set, frees the response, and returns `code`. */
static int finish(const struct cli_args *args, struct response *response, int code, bool print)
{
    if (code == EXIT_DONE && print && args->json)
        fwrite(response->body.data, 1, response->body.size, stdout);
    else if (code == EXIT_DONE && print)
        cli_value(&response->body);
    response_free(response);
    return code;
}

int get_command(int argc, char **argv)
{
    static const struct usage usage = {
        .name = "get",
        .operands = "KEY",
        .min_operands = 1,
        .max_operands = 1,
        .json = true,
        .text = "Prints the value of the key, byte for byte. Exit code 1: there is no such key.\n"
                "--json: with its revision, version and lease.",
        .options = {{"at", "REVISION", "as it was then", false},
                    {"consistency", "stale", "what the node itself knows, without a leader", false}}};
    struct cli_args args;
    struct response response = {0};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct request request = {.accept = args.json ? NULL : "application/octet-stream"};
    return finish(&args, &response, send_key_request(&args, &request, &response), true);
}

int put_command(int argc, char **argv)
{
    static const struct usage usage = {
        .name = "put",
        .operands = "KEY [VALUE]",
        .min_operands = 1,
        .max_operands = 2,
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
    struct cli_args args;
    struct response response = {0};
    struct buffer value = {0};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    if (args.operands[1])
        buffer_add_text(&value, args.operands[1]);
    else if (!cli_input(&args, "-", VALUE_MAX, &value))
        return EXIT_REJECTED;
    struct request request = {.method = "PUT", .body = buffer_slice(&value)};
    code = finish(&args, &response, send_key_request(&args, &request, &response), args.json);
    buffer_free(&value);
    return code;
}

int delete_command(int argc, char **argv)
{
    static const struct usage usage = {
        .name = "delete",
        .operands = "KEY",
        .min_operands = 1,
        .max_operands = 1,
        .json = true,
        .text =
            "Deletes the key. That it was not there is no failure. Exit code 1: a condition does not hold.",
        .options = {{"if-match", "REVISION", "only if that is its revision", false},
                    {"if-exists", NULL, "only if it is there", false},
                    {"fence", "LOCK:TOKEN",
                     "only while that is the lock's token, such as deploy:$COORD_TOKEN", true}}};
    struct cli_args args;
    struct response response = {0};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct request request = {.method = "DELETE"};
    return finish(&args, &response, send_key_request(&args, &request, &response), args.json);
}

/* Fetches all pages. The cursor keeps them at the revision of the first page. */
static bool list_all(const struct cli_args *args, struct client *client, json_t *keys,
                     struct response *response)
{
    char cursor[2048] = "";
    do {
        struct buffer target = {0};
        target_add(&target, "/v1/kv?keys_only=true&limit=1000&prefix=%s",
                   args->operands[0] ? args->operands[0] : "");
        if (*cursor) target_add(&target, "&cursor=%s", cursor);
        bool done = client_send(client, &(struct request){.target = target_text(&target)}, response);
        buffer_free(&target);
        if (!done) return false;
        json_array_extend(keys, json_object_get(response->json, "keys"));
        snprintf(cursor, sizeof cursor, "%s", response_string(response, "cursor"));
    } while (*cursor);
    return true;
}

int list_command(int argc, char **argv)
{
    static const struct usage usage = {.name = "list",
                                       .operands = "[PREFIX]",
                                       .max_operands = 1,
                                       .json = true,
                                       .text =
                                           "Lists the keys that begin with PREFIX, without their values."};
    static const struct column columns[] = {{"KEY", "key", COLUMN_TEXT},
                                            {"SIZE", "size", COLUMN_NUMBER},
                                            {"VERSION", "version", COLUMN_NUMBER},
                                            {"REVISION", "revision", COLUMN_NUMBER},
                                            {"LEASE", "lease", COLUMN_TEXT},
                                            {"ENDS IN", "expires_in_ms", COLUMN_DURATION},
                                            {0}};
    struct cli_args args;
    struct response response = {0};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    json_t *keys = json_array();
    code = list_all(&args, client, keys, &response) ? EXIT_DONE : cli_failed(&args, &response);
    if (code == EXIT_DONE && args.json) table_write_json(stdout, keys);
    if (code == EXIT_DONE && !args.json) table_write(stdout, columns, keys);
    json_decref(keys);
    response_free(&response);
    client_close(client);
    return code;
}
