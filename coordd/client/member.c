/* coordd member: runs a command as a member of a group, and sends heartbeats while the command runs. */
#include "coordd/client/run.h"
#include "coordd/commands.h"

#include <stdio.h>

static const struct usage usage = {
    .name = "member",
    .operands = "GROUP ID",
    .min_operands = 2,
    .max_operands = 2,
    .runs_command = true,
    .text =
        "Joins the group, runs COMMAND, sends heartbeats while it runs, and leaves the group when it ends.\n"
        "COMMAND goes on when no node answers, and joins again when it was taken for failed; it is stopped "
        "when\n"
        "another process takes its ID.",
    .options = {
        {"address", "HOST:PORT", "where it is reached", false},
        {"zone", "TEXT", "where it stands", false},
        {"version", "TEXT", "that it runs", false},
        {"tags", "TEXT,...", "to find it by", false},
        {"weight", "N", "its share among the others (100)", false},
        {"meta", "JSON", "anything it wants to say", false},
        {"ttl", "15s", "without a heartbeat for so long it is failed (as the group is set)", false},
        {"on-conflict", "reject", "when a member of that ID is alive; else its place is taken", false}}};

struct member {
    const struct cli_args *args;
    char token[24];
};

static void add_path(struct buffer *target, const struct member *member)
{
    target_add(target, "/v1/groups/%s/members/%s", member->args->operands[0], member->args->operands[1]);
}

static bool join(struct member *member, struct client *client, struct client_lease *lease, uint64_t until_ms,
                 struct response *response)
{
    struct buffer target = {0};
    add_path(&target, member);
    cli_parameters(member->args, &target);
    struct request request = {.method = "PUT", .target = target_text(&target), .until_ms = until_ms};
    bool joined = client_send(client, &request, response);
    if (joined) client_lease_confirm(lease, response);
    snprintf(member->token, sizeof member->token, "%llu",
             (unsigned long long)response_number(response, "token"));
    buffer_free(&target);
    return joined;
}

static enum renewal send_heartbeat(struct run *run, struct client *client, uint64_t until_ms)
{
    struct member *member = run->context;
    struct buffer target = {0};
    struct response response = {0};
    add_path(&target, member);
    target_add(&target, "/heartbeat?token=%s", member->token);
    enum renewal renewal = client_lease_renew(&run->lease, client, target_text(&target), until_ms, &response);
    /* The member was marked as failed or has left, or the group was recreated. A 409 means instead that
     * another process has taken its ID. */
    if (renewal == RENEWAL_LOST && response.status != 409) {
        cli_message(run->args, "%s; joining again", response.reason);
        renewal = join(member, client, &run->lease, until_ms, &response) ? RENEWAL_OK : RENEWAL_FAILED;
    }
    if (response.permanent) {
        cli_message(run->args, "%s", response.reason);
        renewal = RENEWAL_LOST;
    }
    response_free(&response);
    buffer_free(&target);
    return renewal;
}

static bool leave(struct run *run, struct client *client, const struct run_result *result)
{
    struct member *member = run->context;
    struct buffer target = {0};
    struct response response = {0};
    add_path(&target, member);
    target_add(&target, "?token=%s", member->token);
    struct request request = {.method = "DELETE", .target = target_text(&target)};
    client_lease_set_timeouts(&run->lease, &request);
    bool left = !result->lost && client_send(client, &request, &response);
    if (!left && !result->lost) cli_message(run->args, "could not leave the group: %s", response.reason);
    response_free(&response);
    buffer_free(&target);
    return left;
}

int member_command(int argc, char **argv)
{
    struct cli_args args;
    struct response response = {0};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct member member = {.args = &args};
    struct run run = {.args = &args,
                      .outlives_lease = true,
                      .input = -1,
                      .context = &member,
                      .renew = send_heartbeat,
                      .finish = leave};
    struct client *client = cli_client(&args);
    if (!client) return EXIT_FAILED;
    bool joined = join(&member, client, &run.lease, 0, &response);
    if (!joined) code = cli_failed(&args, &response);
    client_close(client);
    if (joined) {
        struct run_result result = run_command(&run);
        code = run_exit_code(&run, &result, "the place in the group");
    }
    response_free(&response);
    return code;
}
