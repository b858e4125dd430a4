#include "coordd/client/hold.h"

#include "coordd/client/run.h"
#include "coordd/client/waiting.h"

#include <stdio.h>
#include <stdlib.h>

struct held {
    const struct hold *hold;
    const struct cli_args *line;
    char token[24];
};

static void add_call(struct buffer *target, const struct held *held, const char *call)
{
    buffer_add_text(target, held->hold->path);
    target_add(target, "%s/", held->line->operands[0]);
    buffer_add_text(target, call);
}

/* Tells whether the token is still current, which a renewal of the lease alone does not. */
static enum renewal renew(struct run *run, struct client *client, uint64_t until_ms)
{
    struct held *held = run->context;
    struct buffer target = {0};
    struct answer answer = {0};
    if (held->hold->failed) { /* it is only lost with the lease */
        target_add(&target, "/v1/leases/%s/renew", run->lease.id);
    } else {
        add_call(&target, held, "renew");
        target_add(&target, "?token=%s", held->token);
    }
    enum renewal renewal = client_lease_renew(&run->lease, client, target_text(&target), until_ms, &answer);
    answer_free(&answer);
    buffer_free(&target);
    return renewal;
}

static bool finish(struct run *run, struct client *client, const struct ending *ending)
{
    struct held *held = run->context;
    const char *what = held->hold->what, *name = run->line->operands[0];
    struct buffer target = {0};
    struct answer answer = {0};
    bool failed = held->hold->failed && (ending->status || ending->error || ending->lost);
    bool completes = held->hold->failed && !failed;
    if (failed && !ending->error && cli_option(held->line, "at-most-once")) {
        client_lease_end(&run->lease, client); /* it was begun, and is not done: nobody does it any more */
        return true;
    }
    add_call(&target, held, failed ? held->hold->failed : held->hold->give_back);
    target_add(&target, "?token=%s", held->token);
    struct request request = {.method = "POST", .target = target_text(&target), .repeatable = true};
    client_lease_limit(&run->lease, &request);
    /* No lease expires while the cluster has no leader, so a completion can succeed after the TTL. */
    if (completes) request.until_ms = boot_ms() + CLIENT_PATIENCE_MS;
    bool done = client_ask(client, &request, &answer);
    bool over = answer.status == 409 || answer.status == 410; /* the grant had ended already */
    if (!done && completes)
        cli_say(run->line,
                "%s; the command succeeded, but %s %s may not be recorded as done and may run again",
                answer.why, what, name);
    else if (!done && !over)
        cli_say(run->line, "%s; %s %s is free when its lease has ended", answer.why, what, name);
    else if (!done && !ending->lost)
        cli_say(run->line, "%s; %s %s had already ended when the command exited", answer.why, what, name);
    if (done || over) client_lease_end(&run->lease, client);
    answer_free(&answer);
    buffer_free(&target);
    return done;
}

static int run_held(struct waiting *waiting, struct held *held, const struct answer *answer)
{
    struct run run = {.line = waiting->line,
                      .lease = waiting->lease,
                      .input = -1,
                      .context = held,
                      .renew = renew,
                      .finish = finish};
    snprintf(held->token, sizeof held->token, "%llu", (unsigned long long)answer_number(answer, "token"));
    setenv("COORD_TOKEN", held->token, 1);
    setenv("COORD_LEASE", run.lease.id, 1);
    waiting_close(waiting);
    struct ending ending = run_command(&run);
    int code = run_exit_code(&run, &ending, waiting->what);
    return code == EXIT_DONE && held->hold->failed && ending.kept ? EXIT_UNRECORDED : code;
}

int hold_command(const struct hold *hold, int argc, char **argv)
{
    struct cli_args line;
    struct answer answer = {0};
    struct buffer target = {0};
    char what[512];
    uint64_t wait_ms;
    int code = EXIT_FAILED;
    if (!cli_read(&line, &hold->usage, argc, argv, &code) ||
        !cli_duration(&line, "wait", UINT64_MAX, &wait_ms))
        return code;
    const char *owner = cli_option(&line, hold->holder[1]);
    struct held held = {.hold = hold, .line = &line};
    struct waiting waiting = {.line = &line,
                              .owner = owner ? owner : waiting_name(),
                              .what = what,
                              .holder = {hold->holder[0], hold->holder[1]},
                              .settled = hold->settled,
                              .repeatable = !hold->failed}; /* on the same lease it is the same grant */
    snprintf(what, sizeof what, "%s %s", hold->what, line.operands[0]);
    if (!waiting_open(&waiting)) return EXIT_FAILED;
    add_call(&target, &held, hold->take);
    cli_parameters(&line, &target);
    if (!owner) {
        target_parameter(&target, hold->holder[1]);
        target_add(&target, "%s", waiting.owner);
    }
    code = waiting_for(&waiting, target_text(&target), wait_ms, &answer);
    if (code == 0 && answer.status < 300)
        code = run_held(&waiting, &held, &answer);
    else {
        if (code == EXIT_TIME) cli_say(&line, "%s: %s, and --wait is over", what, answer.why);
        if (code == 0 && strcmp(answer_text(&answer, "state"), "lost") == 0) {
            cli_say(&line, "%s is not done: who was at it died or failed, and nobody may begin it again",
                    what);
            code = EXIT_FAILED;
        }
        waiting_end(&waiting);
    }
    answer_free(&answer);
    buffer_free(&target);
    return code;
}
