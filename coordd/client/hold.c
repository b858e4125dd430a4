#include "coordd/client/hold.h"

#include "coordd/client/run.h"
#include "coordd/client/waiting.h"

#include <stdio.h>
#include <stdlib.h>

struct held {
    const struct hold *hold;
    const struct cli_args *args;
    char token[24];
};

static void add_action_path(struct buffer *target, const struct held *held, const char *action)
{
    buffer_add_text(target, held->hold->path);
    target_add(target, "%s/", held->args->operands[0]);
    buffer_add_text(target, action);
}

/* Renews through the lock or election, because that also checks that the fencing token is still current.
 * Renewing only the lease would not. */
static enum renewal renew(struct run *run, struct client *client, uint64_t until_ms)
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
    enum renewal renewal = client_lease_renew(&run->lease, client, target_text(&target), until_ms, &response);
    response_free(&response);
    buffer_free(&target);
    return renewal;
}

static bool finish(struct run *run, struct client *client, const struct run_result *result)
{
    struct held *held = run->context;
    const char *description = held->hold->noun, *name = run->args->operands[0];
    struct buffer target = {0};
    struct response response = {0};
    bool failed = held->hold->fail_action && (result->status || result->error || result->lost);
    bool completes = held->hold->fail_action && !failed;
    if (failed && !result->error && cli_option(held->args, "at-most-once")) {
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
    if (!done && completes)
        cli_message(run->args,
                    "%s; the command succeeded, but %s %s may not be recorded as done and may run again",
                    response.reason, description, name);
    else if (!done && !already_ended)
        cli_message(run->args, "%s; %s %s will be released when its lease expires", response.reason,
                    description, name);
    else if (!done && !result->lost)
        cli_message(run->args, "%s; %s %s had already ended when the command exited", response.reason,
                    description, name);
    if (done || already_ended) client_lease_revoke(&run->lease, client);
    response_free(&response);
    buffer_free(&target);
    return done;
}

static int run_held(struct waiting *waiting, struct held *held, const struct response *response)
{
    struct run run = {.args = waiting->args,
                      .lease = waiting->lease,
                      .input = -1,
                      .context = held,
                      .renew = renew,
                      .finish = finish};
    snprintf(held->token, sizeof held->token, "%llu", (unsigned long long)response_number(response, "token"));
    setenv("COORD_TOKEN", held->token, 1);
    setenv("COORD_LEASE", run.lease.id, 1);
    waiting_close(waiting);
    struct run_result result = run_command(&run);
    int code = run_exit_code(&run, &result, waiting->description);
    return code == EXIT_DONE && held->hold->fail_action && result.release_failed ? EXIT_UNRECORDED : code;
}

int hold_command(const struct hold *hold, int argc, char **argv)
{
    struct cli_args args;
    struct response response = {0};
    struct buffer target = {0};
    char description[512];
    uint64_t wait_ms;
    int code = EXIT_FAILED;
    if (!cli_read(&args, &hold->usage, argc, argv, &code) ||
        !cli_duration(&args, "wait", UINT64_MAX, &wait_ms))
        return code;
    const char *owner = cli_option(&args, hold->holder[1]);
    struct held held = {.hold = hold, .args = &args};
    struct waiting waiting = {.args = &args,
                              .owner = owner ? owner : waiting_default_owner(),
                              .description = description,
                              .holder = {hold->holder[0], hold->holder[1]},
                              .settled_code = hold->settled_code,
                              /* Repeating the request on the same lease returns the same grant, except for
                               * `once`. */
                              .idempotent = !hold->fail_action};
    snprintf(description, sizeof description, "%s %s", hold->noun, args.operands[0]);
    if (!waiting_open(&waiting)) return EXIT_FAILED;
    add_action_path(&target, &held, hold->acquire_action);
    cli_parameters(&args, &target);
    if (!owner) {
        target_parameter(&target, hold->holder[1]);
        target_add(&target, "%s", waiting.owner);
    }
    code = waiting_for(&waiting, target_text(&target), wait_ms, &response);
    if (code == 0 && response.status < 300)
        code = run_held(&waiting, &held, &response);
    else {
        if (code == EXIT_TIMEOUT)
            cli_message(&args, "--wait expired while waiting for %s: %s", description, response.reason);
        if (code == 0 && strcmp(response_string(&response, "state"), "lost") == 0) {
            cli_message(&args, "%s is not done: who was at it died or failed, and nobody may begin it again",
                        description);
            code = EXIT_FAILED;
        }
        waiting_end(&waiting);
    }
    response_free(&response);
    buffer_free(&target);
    return code;
}
