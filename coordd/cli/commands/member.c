/* coordd member: keeps a service in a group, and sends heartbeats while it runs. */
#include "coordd/cli/address.h"
#include "coordd/cli/supervision/run.h"
#include "coordd/cli/supervision/waiting.h"
#include "coordd/commands.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static const struct usage usage = {
    .name = "member",
    .operands = "GROUP ID",
    .min_operands = 2,
    .max_operands = 2,
    .runs_command = true,
    .optional_command = true,
    .text = "Joins GROUP as the member ID, runs COMMAND, sends heartbeats, and exits with the status of "
            "COMMAND.\n"
            "The member fails if COMMAND crashes or exits with an error, and otherwise leaves the group. At\n"
            "SIGTERM, the member is drained while COMMAND shuts down. Without COMMAND, it remains a member "
            "until\n"
            "it is stopped. Health checks run before each heartbeat.\n"
            "COMMAND must stay in the foreground, because processes that it leaves running are stopped.\n\n"
            "COMMAND keeps running if no node responds, and the member rejoins if it was marked as failed.\n"
            "If another process joins with the same ID, COMMAND is stopped and the exit code is "
            "120.\n\n" PIPE_HELP_HOLDER,
    .options = {{"address", "HOST:PORT", "Address at which clients reach this member", false},
                {"zone", "TEXT", "Availability zone of this member", false},
                {"version", "TEXT", "Software version of this member", false},
                {"tags", "TAG,...", "Tags by which clients can filter members", false},
                {"weight", "N", "Relative share of picks and shards (default: 100)", false},
                {"meta", "TEXT", "Metadata that other clients can read, stored as a string", false},
                HEALTH_CHECK_OPTIONS,
                {"load", "NUMBER", "Load to report with each heartbeat, e.g. 0.35", true},
                {"ttl", "DURATION",
                 "Time without a heartbeat after which the member fails (default: the group's TTL)", false},
                {"drain-for", "DURATION",
                 "At SIGTERM, keep COMMAND running this long, so that clients notice the drain (default: 0s)",
                 true},
                {"no-drain", NULL, "At SIGTERM, leave the group immediately instead of draining", true},
                {"wait", "DURATION", "How long to wait for a node at the start (default: 30s)", true},
                {"join-later", NULL,
                 "If the cluster is unavailable, start COMMAND without a fencing token, and join when it is "
                 "back. The default of --wait becomes 0s",
                 true},
                {"on-conflict", "POLICY",
                 "If a live member has the same ID: reject fails, and takeover declares that it has stopped "
                 "(default: replace it, and inherit its shards and leadership when it has stopped)",
                 true},
                PIPE_OPTION}};

enum { LOAD_MAX = 1000000000, ASSUMED_TTL_MS = 15000 };

struct member {
    const struct cli_args *args;
    char token[24];       /* "" until the member has joined */
    long reported_status; /* of the last rejected join that was reported */
    bool drained, left, replaced;
    bool failure_reported; /* the last message about the health check said that it fails */
};

static void add_path(struct buffer *target, const struct member *member)
{
    target_add(target, "/v1/groups/%s/members/%s", member->args->operands[0], member->args->operands[1]);
}

/* A member whose check has not passed joins as unhealthy, so that it is not eligible even briefly. Every join
 * after the first resumes the membership, which keeps a drain and avoids probation. The first join also sends
 * `resume`, so that a node without it fails before the command starts. */
static bool join(struct run *run, struct client *client, uint64_t until_ms, struct response *response)
{
    struct member *member = run->context;
    struct buffer target = {0};
    const char *policy = cli_option(member->args, "on-conflict");
    bool unhealthy = *run->check.failure;
    add_path(&target, member);
    cli_parameters(member->args, &target);
    /* A takeover declares only the process before this one dead, so a rejoin does not repeat it. */
    if (policy && !(*member->token && strcmp(policy, "takeover") == 0)) {
        target_parameter(&target, "on_conflict");
        target_add(&target, "%s", policy);
    }
    if (unhealthy) {
        target_parameter(&target, "initial_health");
        target_add(&target, "fail");
    }
    target_parameter(&target, "resume");
    target_add(&target, "%s", *member->token ? "true" : "false");
    struct request request = {.method = "PUT", .target = target_text(&target), .until_ms = until_ms};
    bool joined = client_send(client, &request, response);
    if (!*member->token && cli_accept_new_cluster(run->args, response))
        joined = client_send(client, &request, response);
    if (joined) {
        client_lease_confirm(&run->lease, response);
        snprintf(member->token, sizeof member->token, "%llu",
                 (unsigned long long)response_number(response, "token"));
        member->drained = false;
    }
    buffer_free(&target);
    return joined;
}

static enum renewal_result send_heartbeat(struct run *run, struct client *client, uint64_t until_ms,
                                          struct response *response)
{
    struct member *member = run->context;
    struct buffer target = {0};
    const char *load = cli_option(member->args, "load");
    add_path(&target, member);
    target_add(&target, "/heartbeat?token=%s", member->token);
    /* A check can span several heartbeats, but its result must count only once toward `rise` and `fall`. */
    if (run->check.unreported && !run->shutting_down)
        target_add(&target, "&health=%s", *run->check.failure ? "fail" : "pass");
    if (*run->check.failure) target_add(&target, "&health_reason=%s", run->check.failure);
    if (load) target_add(&target, "&load=%s", load);
    enum renewal_result renewal =
        client_lease_renew(&run->lease, client, target_text(&target), until_ms, response);
    if (renewal == RENEWAL_OK) run->check.unreported = false;
    buffer_free(&target);
    return renewal;
}

/* A join has no load, and the member would attract picks until its first regular heartbeat. */
static void report_load(struct run *run, struct client *client)
{
    struct response response = {0};
    if (cli_option(run->args, "load")) send_heartbeat(run, client, boot_ms(), &response);
    response_free(&response);
}

static void report_health(const struct run *run)
{
    struct member *member = run->context;
    bool failing = *run->check.failure;
    if (run->shutting_down || !run->check.unreported || failing == member->failure_reported) return;
    member->failure_reported = failing;
    cli_message(run->args, "the health check %s%s", failing ? "failed: " : "passes again",
                run->check.failure);
}

/* If no node responds, the next heartbeat tries again. */
static void drain(struct run *run, struct client *client)
{
    struct member *member = run->context;
    struct response response = {0};
    struct buffer target = {0};
    add_path(&target, member);
    target_add(&target, "/drain?token=%s", member->token);
    struct request request = {.method = "POST", .target = target_text(&target), .idempotent = true};
    client_lease_set_timeouts(&run->lease, &request);
    member->drained = client_send(client, &request, &response);
    if (!member->drained && response.status)
        cli_message(run->args, "cannot drain the member: %s", response.reason);
    response_free(&response);
    buffer_free(&target);
}

static void leave(struct run *run, struct client *client, bool crashed, struct response *response)
{
    struct member *member = run->context;
    struct buffer target = {0};
    add_path(&target, member);
    target_add(&target, "?token=%s", member->token);
    if (crashed) target_add(&target, "&failed=true");
    struct request request = {.method = "DELETE", .target = target_text(&target)};
    client_lease_set_timeouts(&run->lease, &request);
    member->left = client_send(client, &request, response);
    buffer_free(&target);
}

static bool must_leave(const struct run *run)
{
    return run->shutting_down && cli_option(run->args, "no-drain");
}

/* Replaces the heartbeat during a shutdown with --no-drain. A failure only makes the supervisor call it again. */
static enum renewal_result leave_early(struct run *run, struct client *client)
{
    struct member *member = run->context;
    struct response response = {0};
    if (!member->left) leave(run, client, false, &response);
    /* The membership has ended already, for example because a replacement has joined. */
    member->left |= response.status == 404 || response.status == 409 || response.status == 410;
    if (member->left) run->lease.sent_ms = boot_ms();
    response_free(&response);
    return member->left ? RENEWAL_OK : RENEWAL_FAILED;
}

/* Replaces the heartbeat until the member has joined. Only a conflict with a live member or a cluster that
 * is too old stops the command. */
static enum renewal_result join_late(struct run *run, struct client *client, uint64_t until_ms)
{
    struct member *member = run->context;
    struct response response = {0};
    if (run->shutting_down) return RENEWAL_FAILED;
    enum renewal_result renewal = join(run, client, until_ms, &response) ? RENEWAL_OK : RENEWAL_FAILED;
    if (renewal == RENEWAL_OK) {
        cli_message(run->args, "joined the group");
        report_load(run, client);
    } else if (strcmp(response_string(&response, "code"), "member_alive") == 0 ||
               response_needs_upgrade(&response)) {
        client_lease_describe_failure(&run->lease, &response);
        renewal = RENEWAL_LOST;
    } else {
        long status = response.permanent ? -1 : response.status;
        if (status && status != member->reported_status)
            cli_message(run->args, "cannot join the group: %s; retrying", response.reason);
        member->reported_status = status;
    }
    response_free(&response);
    return renewal;
}

static enum renewal_result renew(struct run *run, struct client *client, uint64_t until_ms)
{
    struct member *member = run->context;
    struct response response = {0};
    report_health(run);
    if (!*member->token) return join_late(run, client, until_ms);
    if (must_leave(run)) return leave_early(run, client);
    if (run->shutting_down && !member->drained) drain(run, client);
    enum renewal_result renewal = send_heartbeat(run, client, until_ms, &response);
    if (cli_accept_new_cluster(run->args, &response)) {
        *member = (struct member){.args = member->args, .failure_reported = member->failure_reported};
        renewal = join_late(run, client, until_ms);
    } else if (response_needs_upgrade(&response)) {
        renewal = RENEWAL_LOST;
    } else if (renewal == RENEWAL_LOST && response.status == 409) {
        member->replaced = true;
        snprintf(run->lease.failure, sizeof run->lease.failure,
                 "another process has joined with the same ID");
    } else if (renewal == RENEWAL_LOST && must_leave(run)) {
        member->left = true;
        renewal = RENEWAL_FAILED;
    } else if (renewal == RENEWAL_LOST) { /* the member has failed or left, or the group was recreated */
        cli_message(run->args, "%s; rejoining the group", response.reason);
        renewal = join(run, client, until_ms, &response) ? RENEWAL_OK : RENEWAL_FAILED;
        if (renewal == RENEWAL_OK && run->shutting_down) drain(run, client);
        if (renewal == RENEWAL_OK) report_load(run, client);
        if (response_needs_upgrade(&response)) {
            client_lease_describe_failure(&run->lease, &response);
            renewal = RENEWAL_LOST;
        }
    }
    if (response.permanent) renewal = RENEWAL_LOST;
    response_free(&response);
    return renewal;
}

/* SIGHUP requests an end only if the command dies of it, because many servers reload their configuration on it. */
static bool has_crashed(const struct run *run, const struct run_result *result)
{
    bool requested =
        run->shutting_down || (WIFSIGNALED(result->status) && WTERMSIG(result->status) == result->signal);
    return !requested && (result->status || result->error || result->main_killed);
}

static bool finish(struct run *run, struct client *client, const struct run_result *result)
{
    struct member *member = run->context;
    struct response response = {0};
    if (!*member->token) return true;
    if (member->replaced) {
        leave(run, client, false,
              &response); /* It fails, but lets the successor have the shards and leadership. */
    } else if (!member->left && !result->lost) {
        leave(run, client, has_crashed(run, result), &response);
        if (!member->left) cli_message(run->args, "cannot leave the group: %s", response.reason);
    }
    response_free(&response);
    return member->left;
}

static bool has_valid_load(const struct cli_args *args)
{
    const char *load = cli_option(args, "load");
    char *end = NULL;
    if (load && (!*load || load[strspn(load, "0123456789.")] || strtod(load, &end) > LOAD_MAX || *end))
        cli_message(args, "--load must be a number from 0 to %d, such as 3 or 0.35, but it is \"%s\"",
                    LOAD_MAX, load);
    else
        return true;
    return false;
}

static void warn_about_address(const struct cli_args *args)
{
    const char *text = cli_option(args, "address");
    struct address address;
    if (text && strncmp(text, "unix:/", 6) != 0 && !address_parse(&address, slice_text(text)))
        cli_message(
            args,
            "warning: --address is not HOST:PORT, such as 10.0.0.1:8080 or [fd00::1]:8080, so DNS and the "
            "exports for nginx and Prometheus omit this member");
    else if (text && address_mistake(text))
        cli_message(args, "warning: --address %s", address_mistake(text));
}

static bool is_outage(const struct response *response)
{
    return !response->tls_failed && !response->misdirected && !response->node_too_old &&
           (!response->status || response->status == 429 || response->status >= 500);
}

/* The supervisor paces its attempts by the lease, so this sets one whose renewal is due. */
static void postpone_join(struct run *run, const struct response *response)
{
    uint64_t now = boot_ms();
    cli_message(run->args, "%s; starting now, and joining when the cluster is available", response->reason);
    run->lease =
        (struct client_lease){.ttl_ms = ASSUMED_TTL_MS, .sent_ms = now - lesser(now, ASSUMED_TTL_MS)};
}

/* Joins the group, waiting for a node if necessary. Returns false if the command must not start. */
static bool join_at_start(struct run *run, uint64_t wait_ms)
{
    struct waiting waiting = {.args = run->args};
    struct response response = {0};
    bool joined;
    if (!waiting_open(&waiting)) return false;
    waiting_begin(&waiting, wait_ms);
    do joined = join(run, waiting.client, 0, &response);
    while (!joined && waiting_retry(&waiting, &response));
    if (!joined && waiting.timed_out && !response.status)
        snprintf(response.reason, sizeof response.reason, "no node responded");
    bool postponed = !joined && cli_option(run->args, "join-later") && is_outage(&response);
    if (postponed)
        postpone_join(run, &response);
    else if (!joined)
        cli_failed(run->args, &response);
    client_set_poll_hook(waiting.client, NULL, NULL, NULL); /* from now on, signals are for the command */
    if (joined) report_load(run, waiting.client);
    waiting_close(&waiting);
    response_free(&response);
    return joined || postponed;
}

int member_command(int argc, char **argv)
{
    struct cli_args args;
    uint64_t wait_ms;
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code) ||
        !cli_duration(&args, "wait", cli_option(&args, "join-later") ? 0 : UINT64_MAX, &wait_ms) ||
        !has_valid_load(&args))
        return code;
    struct member member = {.args = &args};
    struct run run = {.args = &args,
                      .outlives_lease = true,
                      .stops_leftovers = true,
                      .input = -1,
                      .context = &member,
                      .renew = renew,
                      .finish = finish};
    if (!health_check_configure(&run.check, &args) || !cli_duration(&args, "drain-for", 0, &run.drain_ms) ||
        !run_is_possible(&args))
        return code;
    warn_about_address(&args);
    if (join_at_start(&run, wait_ms)) {
        /* The token of an enclosing lock or election is the one that protects the command's writes. */
        if (*member.token && !getenv("COORD_TOKEN")) run_export_token(&run, member.token);
        run.pipe_line = slice_text(*member.token ? member.token : "0");
        struct run_result result = run_command(&run);
        code = run_exit_code(&run, &result, "the group membership");
    }
    return code;
}
