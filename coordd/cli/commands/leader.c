/* coordd leader: prints the value of an election's leader. */
#include "coordd/cli/cli_args.h"
#include "coordd/commands.h"

static const struct usage usage = {
    .name = "leader",
    .operands = "NAME",
    .min_operands = 1,
    .max_operands = 1,
    .text =
        "Prints the value that the leader of an election has published, or an empty line if it has no value. "
        "The exit code is 1 if the election has no leader.\n\n"
        "coordd elections shows the names of the leaders, and coordd status shows the Raft leader."};

int leader_command(int argc, char **argv)
{
    struct cli_args args;
    struct response response = {0};
    struct buffer target = {0};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    target_add(&target, "/v1/elections/%s/leader", args.operands[0]);
    struct request request = {.target = target_text(&target), .accept = "*/*"};
    code = client_send(client, &request, &response) ? EXIT_DONE : cli_failed(&args, &response);
    if (code == EXIT_DONE) {
        struct buffer *value = &response.body;
        if (!value->size || value->data[value->size - 1] != '\n') buffer_add_byte(value, '\n');
        cli_value(value);
    }
    response_free(&response);
    buffer_free(&target);
    client_close(client);
    return code;
}
