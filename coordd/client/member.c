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
        "Joins GROUP as the member ID, runs COMMAND, and sends heartbeats until COMMAND exits. Then it "
        "leaves\n"
        "the group and exits with the status of COMMAND. At SIGTERM, the member is drained while COMMAND\n"
        "shuts down.\n\n"
        "COMMAND keeps running if no node responds, and the member rejoins if it was marked as failed.\n"
        "If another process joins with the same ID, COMMAND is stopped and the exit code is 120.",
    .options = {{"address", "HOST:PORT", "Address at which clients reach this member", false},
                {"zone", "TEXT", "Availability zone of this member", false},
                {"version", "TEXT", "Software version of this member", false},
                {"tags", "TAG,...", "Tags by which clients can filter members", false},
                {"weight", "N", "Relative share of picks and shards (default: 100)", false},
                {"meta", "TEXT", "Metadata that other clients can read, stored as a string", false},
                {"ttl", "DURATION",
                 "Time without a heartbeat after which the member fails (default: the group's TTL)", false},
                {"on-conflict", "reject",
                 "Fail if a live member has the same ID (default: replace that member)", false}}};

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
        cli_message(run->args, "%s; rejoining the group", response.reason);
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
    if (!left && !result->lost) cli_message(run->args, "cannot leave the group: %s", response.reason);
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
        code = run_exit_code(&run, &result, "the group membership");
    }
    response_free(&response);
    return code;
}
