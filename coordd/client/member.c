/* coordd member: runs a command as a member of a group, with heartbeats as long as it runs. */
#include "coordd/client/run.h"
#include "coordd/commands.h"

#include <stdio.h>

static const struct usage usage = {
    .name = "member",
    .operands = "GROUP ID",
    .least = 2,
    .most = 2,
    .runs = true,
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
    const struct cli_args *line;
    char token[24];
};

static void add_path(struct buffer *target, const struct member *member)
{
    target_add(target, "/v1/groups/%s/members/%s", member->line->operands[0], member->line->operands[1]);
}

static bool join(struct member *member, struct client *client, struct client_lease *lease, uint64_t until_ms,
                 struct answer *answer)
{
    struct buffer target = {0};
    add_path(&target, member);
    cli_parameters(member->line, &target);
    struct request request = {.method = "PUT", .target = target_text(&target), .until_ms = until_ms};
    bool joined = client_ask(client, &request, answer);
    if (joined) client_lease_confirm(lease, answer);
    snprintf(member->token, sizeof member->token, "%llu", (unsigned long long)answer_number(answer, "token"));
    buffer_free(&target);
    return joined;
}

static enum renewal beat(struct run *run, struct client *client, uint64_t until_ms)
{
    struct member *member = run->context;
    struct buffer target = {0};
    struct answer answer = {0};
    add_path(&target, member);
    target_add(&target, "/heartbeat?token=%s", member->token);
    enum renewal renewal = client_lease_renew(&run->lease, client, target_text(&target), until_ms, &answer);
    if (renewal == GONE && answer.status != 409) { /* failed, left, or the group is new */
        cli_say(run->line, "%s; joining again", answer.why);
        renewal = join(member, client, &run->lease, until_ms, &answer) ? RENEWED : UNANSWERED;
    }
    answer_free(&answer);
    buffer_free(&target);
    return renewal;
}

static bool leave(struct run *run, struct client *client, const struct ending *ending)
{
    struct member *member = run->context;
    struct buffer target = {0};
    struct answer answer = {0};
    add_path(&target, member);
    target_add(&target, "?token=%s", member->token);
    struct request request = {.method = "DELETE", .target = target_text(&target)};
    client_lease_limit(&run->lease, &request);
    bool left = !ending->lost && client_ask(client, &request, &answer);
    if (!left && !ending->lost) cli_say(run->line, "could not leave the group: %s", answer.why);
    answer_free(&answer);
    buffer_free(&target);
    return left;
}

int member_command(int argc, char **argv)
{
    struct cli_args line;
    struct answer answer = {0};
    int code;
    if (!cli_read(&line, &usage, argc, argv, &code)) return code;
    struct member member = {.line = &line};
    struct run run = {
        .line = &line, .unguarded = true, .input = -1, .context = &member, .renew = beat, .finish = leave};
    struct client *client = cli_client(&line);
    if (!client) return EXIT_FAILED;
    bool joined = join(&member, client, &run.lease, 0, &answer);
    if (!joined) code = cli_failed(&line, &answer);
    client_close(client);
    if (joined) {
        struct ending ending = run_command(&run);
        code = run_exit_code(&run, &ending, "the place in the group");
    }
    answer_free(&answer);
    return code;
}
