#include "coordd/cli/supervision/hold.h"

#include "coordd/cli/address.h"
#include "coordd/cli/supervision/nesting.h"
#include "coordd/cli/supervision/run.h"
#include "coordd/cli/supervision/waiting.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

struct held {
    const struct hold *hold;
    const struct cli_args *args;
    char token[24];
    uint64_t max_hold_ms, grace_ms;
    struct health_check check;
    bool yield_reported;
};

static void add_action_path(struct buffer *target, const struct held *held, const char *action)
{
    buffer_add_text(target, held->hold->path);
    target_add(target, "%s/", held->args->operands[0]);
    buffer_add_text(target, action);
}

/* Returns true if a leader should resign, with the cause in lease->failure. It continues to lead while no candidate
 * could take over. */
static bool should_yield(struct held *held, struct client_lease *lease, const struct response *renewal)
{
    const char *successor = response_string(renewal, "outranked_by");
    const json_t *request = json_object_get(renewal->json, "yield");
    const char *reason = json_string_value(json_object_get(request, "reason"));
    if (*successor) {
        snprintf(lease->failure, sizeof lease->failure, "yielded to %.255s, which has a higher priority",
                 successor);
        return true;
    }
    if (!held->hold->yields || !json_is_object(request)) return false;
    if (response_number(renewal, "candidates")) {
        snprintf(lease->failure, sizeof lease->failure, "yielded on request (%.255s)",
                 reason && *reason ? reason : "no reason given");
        return true;
    }
    if (!held->yield_reported)
        cli_message(held->args, "received a request to yield; leading until another candidate is waiting");
    held->yield_reported = true;
    return false;
}

/* Renews through the lock or election, because that also checks that the fencing token is still current.
 * Renewing only the lease would not. */
static enum renewal_result renew(struct run *run, struct client *client, uint64_t until_ms)
{
    struct held *held = run->context;
    struct buffer target = {0};
    struct response response = {0};
    if (held->hold->fail_action) { /* a grant of `once` can only be lost together with its lease */
        target_add(&target, "/v1/leases/%s/renew", run->lease.id);
    } else {
        add_action_path(&target, held, "renew");
        target_add(&target, "?token=%s", held->token);
    }
    enum renewal_result renewal =
        client_lease_renew(&run->lease, client, target_text(&target), until_ms, &response);
    /* The term remains valid while the command stops, and `finish` then resigns. */
    if (renewal == RENEWAL_OK && should_yield(held, &run->lease, &response)) renewal = RENEWAL_YIELD;
    response_free(&response);
    buffer_free(&target);
    return renewal;
}

/* A command that exits with 0 after a signal may have stopped in the middle of its work. */
static bool has_failed(const struct run_result *result)
{
    return result->status || result->error || result->lost || result->malformed || result->interrupted;
}

static bool finish(struct run *run, struct client *client, const struct run_result *result)
{
    struct held *held = run->context;
    const char *description = held->hold->noun, *name = run->args->operands[0];
    struct buffer target = {0};
    struct response response = {0};
    bool failed = held->hold->fail_action && has_failed(result);
    bool completes = held->hold->fail_action && !failed;
    if (failed && !result->error && result->answer != PIPE_UNREAD && cli_option(held->args, "at-most-once")) {
        /* The run started but did not complete, so no client may start it again. */
        client_lease_revoke(&run->lease, client);
        return true;
    }
    add_action_path(&target, held, failed ? held->hold->fail_action : held->hold->release_action);
    target_add(&target, "?token=%s", held->token);
    struct request request = {.method = "POST", .target = target_text(&target), .idempotent = true};
    client_lease_set_timeouts(&run->lease, &request);
    /* No lease expires while the cluster has no leader, so a completion can succeed after the TTL. */
    if (completes) request.until_ms = boot_ms() + CLIENT_RETRY_MS;
    bool done = client_send(client, &request, &response);
    bool already_ended = response.status == 409 || response.status == 410; /* the grant had already ended */
    /* The node's own message tells a holder to stop its work, but the command has already exited. */
    if (already_ended) client_lease_describe_failure(&run->lease, &response);
    const char *cause = already_ended ? run->lease.failure : response.reason;
    if (!done && completes)
        cli_message(run->args,
                    "%s; the command succeeded, but %s %s may not be recorded as done and may run again",
                    cause, description, name);
    else if (!done && !already_ended)
        cli_message(run->args, "%s; %s %s may remain held until its lease expires", cause, description, name);
    else if (!done && !result->lost && !result->error)
        cli_message(run->args,
                    "lost %s %s before the command exited, so another client may have held it while the "
                    "command ran: %s",
                    description, name, cause);
    if (done || already_ended) client_lease_revoke(&run->lease, client);
    response_free(&response);
    buffer_free(&target);
    return done;
}

static void keep_token(struct held *held, const struct response *grant)
{
    snprintf(held->token, sizeof held->token, "%llu", (unsigned long long)response_number(grant, "token"));
}

/* Renews a grant with max_hold before the command starts. Only a renewal shows when max_hold ends, because the
 * response to a long wait may have been delayed. */
static bool confirm(struct waiting *waiting, const struct response *grant)
{
    struct held *held = waiting->context;
    if (!held->max_hold_ms) return true;
    if (!*waiting->lease.id) return false;
    struct run run = {.lease = waiting->lease, .context = held};
    keep_token(held, grant);
    if (renew(&run, waiting->client, client_lease_stop_ms(&run.lease)) != RENEWAL_OK) return false;
    if (!run.lease.limit_ms) run.lease.limit_ms = run.lease.sent_ms; /* an unknown limit counts as reached */
    waiting->lease = run.lease;
    return true;
}

static int run_held(struct waiting *waiting, struct held *held, const struct response *response)
{
    struct run run = {.args = waiting->args,
                      .lease = waiting->lease,
                      .stops_leftovers = held->hold->stops_leftovers,
                      .input = -1,
                      .stop_grace_ms = held->grace_ms,
                      .check = held->check,
                      .context = held,
                      .renew = renew,
                      .finish = finish};
    if (held->max_hold_ms) {
        run.timeout_ms = lesser(held->max_hold_ms, run.lease.limit_ms);
        run.started_ms = run.lease.limit_ms - run.timeout_ms;
    }
    keep_token(held, response);
    run.pipe_use = held->hold->fail_action ? PIPE_FOR_ONCE : PIPE_FOR_HOLDER;
    run.pipe_line = slice_text(held->token);
    run_export_token(&run, held->token);
    setenv("COORD_LEASE", run.lease.id, 1);
    nesting_export(run.lease.id, waiting->path);
    waiting_close(waiting);
    struct run_result result = run_command(&run);
    int code = run_exit_code(&run, &result, waiting->description);
    if (code != EXIT_DONE || !held->hold->fail_action) return code;
    if (!result.interrupted) return result.release_failed ? EXIT_UNRECORDED : EXIT_DONE;
    cli_message(run.args, "the command was interrupted, so %s is not recorded as done", waiting->description);
    result.status = W_EXITCODE(0, result.signal); /* as if the signal had killed the command */
    return run_exit_code(&run, &result, waiting->description);
}

/* Explains why `once` does not run the command, and returns the exit code. */
static int report_skip(const struct cli_args *args, const struct response *response)
{
    const char *owner = response_string(response, "owner"), *reopens = response_string(response, "reopens");
    bool lost = strcmp(response_string(response, "state"), "lost") == 0;
    cli_message(args,
                lost ? "skipping %s: an at-most-once run by %s ended at %s without completing it%s%s"
                     : "skipping %s: %s already completed it at %s%s%s",
                args->operands[0], *owner ? owner : "another client", response_string(response, "ended"),
                *reopens ? "; it can run again at " : "", reopens);
    return lost ? EXIT_FAILED : EXIT_DONE;
}

static void add_grant_request(struct buffer *target, const struct held *held, const char *owner)
{
    const struct hold *hold = held->hold;
    add_action_path(target, held, hold->acquire_action);
    cli_parameters(held->args, target);
    if (cli_option(held->args, "ask-to-yield")) {
        target_parameter(target, "ask_to_yield");
        buffer_add_text(target, "true");
        const char *priority = cli_option(held->args, "priority");
        if (!priority || priority[strspn(priority, "0")] == '\0')
            cli_message(held->args,
                        "warning: --ask-to-yield has no effect at priority 0, because only a leader of lower "
                        "priority is asked; set --priority above the leader's");
    }
    const char *value = cli_option(held->args, "value");
    if (value && address_mistake(value))
        cli_message(held->args, "warning: --value %s", address_mistake(value));
    if (hold->takes_meta) nesting_add_meta(target);
    if (cli_option(held->args, hold->holder[1])) return;
    target_parameter(target, hold->holder[1]);
    target_add(target, "%s", owner);
}

int hold_command(const struct hold *hold, int argc, char **argv)
{
    struct cli_args args;
    struct response response = {0};
    struct buffer path = {0}, target = {0};
    struct held held = {.hold = hold, .args = &args};
    char description[512];
    uint64_t wait_ms;
    int code = EXIT_FAILED;
    if (!cli_read(&args, &hold->usage, argc, argv, &code) ||
        !cli_duration(&args, "wait", UINT64_MAX, &wait_ms) ||
        !cli_duration(&args, "max-hold", 0, &held.max_hold_ms) ||
        !cli_duration(&args, "grace", 0, &held.grace_ms) || !health_check_configure(&held.check, &args) ||
        !run_is_possible(&args))
        return code;
    if (cli_option(&args, "grace")) held.grace_ms = larger(held.grace_ms, 1); /* 0 selects the default */
    const char *owner = cli_option(&args, hold->holder[1]);
    struct waiting waiting = {.args = &args,
                              .owner = owner ? owner : waiting_default_owner(),
                              .description = description,
                              .holder = {hold->holder[0], hold->holder[1]},
                              .settled_code = hold->settled_code,
                              /* Repeating the request on the same lease returns the same grant, except for
                               * `once`. */
                              .idempotent = !hold->fail_action,
                              .confirm = confirm,
                              .context = &held};
    snprintf(description, sizeof description, "%s %s", hold->noun, args.operands[0]);
    if (!waiting_open(&waiting)) return EXIT_FAILED;
    buffer_add_text(&path, hold->path);
    target_add(&path, "%s", args.operands[0]);
    waiting.path = target_text(&path);
    add_grant_request(&target, &held, waiting.owner);
    code = waiting_for(&waiting, target_text(&target), wait_ms, &response);
    if (code == 0 && response.status < 300) {
        code = run_held(&waiting, &held, &response);
    } else {
        if (code == EXIT_TIMEOUT) waiting_report(&waiting, "--wait expired while waiting for", &response);
        if (code == 0) code = report_skip(&args, &response);
        waiting_end(&waiting);
    }
    response_free(&response);
    buffer_free(&target);
    buffer_free(&path);
    return code;
}
