#include "coordd/client/waiting.h"

#include "coordd/client/signals.h"

#include <jansson.h>
#include <stdio.h>
#include <sys/signalfd.h>
#include <unistd.h>

enum {
    SLICE_MS = 600000, /* the most that a node waits */
    PAUSE_MS = 1000,
    LATE_MS = 3000 /* after the end of --wait: for a node that has waited so long, or a new leader */
};

const char *waiting_name(void)
{
    static char name[128];
    char host[100] = "";
    gethostname(host, sizeof host - 1);
    snprintf(name, sizeof name, "%s:%d", host, (int)getpid());
    return name;
}

/* --- the lease --- */

static bool renew(struct waiting *waiting)
{
    struct answer answer = {0};
    struct buffer target = {0};
    target_add(&target, "/v1/leases/%s/renew", waiting->lease.id);
    enum renewal renewal =
        client_lease_renew(&waiting->lease, waiting->renewer, target_text(&target), boot_ms(), &answer);
    if (renewal == GONE) *waiting->lease.id = 0;
    answer_free(&answer);
    buffer_free(&target);
    return renewal != GONE;
}

static int attend(void *context)
{
    struct waiting *waiting = context;
    struct signalfd_siginfo info;
    if (read(waiting->fds[0], &info, sizeof info) == sizeof info && info.ssi_signo != SIGCHLD)
        waiting->signal = (int)info.ssi_signo;
    waiting->late = boot_ms() >= waiting->end_ms && boot_ms() - waiting->end_ms >= LATE_MS;
    if (waiting->signal || waiting->late) return -1;
    if (!*waiting->lease.id) return PAUSE_MS;
    if (boot_ms() >= client_lease_due_ms(&waiting->lease) && !renew(waiting)) return -1;
    uint64_t now = boot_ms(), due_ms = client_lease_due_ms(&waiting->lease),
             again_ms = waiting->lease.ttl_ms / 20;
    return (int)(due_ms > now + again_ms ? due_ms - now : again_ms);
}

bool waiting_open(struct waiting *waiting)
{
    waiting->client = cli_client(waiting->line);
    waiting->renewer = waiting->client ? cli_client(waiting->line) : NULL;
    if (!waiting->renewer) return false;
    waiting->fds[0] = signalfd(-1, signals_held(), SFD_CLOEXEC | SFD_NONBLOCK);
    waiting->fds[1] = -1;
    client_attend(waiting->client, waiting->fds, attend, waiting);
    return true;
}

void waiting_close(struct waiting *waiting)
{
    client_close(waiting->client);
    client_close(waiting->renewer);
    waiting->client = waiting->renewer = NULL;
    close(waiting->fds[0]);
}

static int attend_end(void *context)
{
    const struct waiting *waiting = context;
    return boot_ms() < waiting->end_ms ? LATE_MS / 10 : -1;
}

void waiting_end(struct waiting *waiting)
{
    waiting->end_ms = boot_ms() + LATE_MS;
    client_attend(waiting->client, NULL, attend_end, waiting);
    client_lease_end(&waiting->lease, waiting->client);
    waiting_close(waiting);
}

/* --- asking --- */

static _Noreturn void end_by_signal(struct waiting *waiting)
{
    int number = waiting->signal;
    waiting_end(waiting);
    signals_end(number);
}

/* Nodes speak of parameters, where there are options here. */
static void name_option(struct answer *answer)
{
    static const char parameter[] = "on_conflict=takeover";
    const char *at = strstr(answer->why, parameter);
    struct buffer why = {0};
    if (!at) return;
    buffer_printf(&why, "%.*s--on-conflict takeover%s", (int)(at - answer->why), answer->why,
                  at + sizeof parameter - 1);
    snprintf(answer->why, sizeof answer->why, "%.*s", SLICE_ARGS(buffer_slice(&why)));
    buffer_free(&why);
}

static void say_who(const struct waiting *waiting, const struct answer *answer)
{
    json_t *holder = waiting->holder[0] ? json_object_get(answer->json, waiting->holder[0]) : NULL;
    const char *name = json_string_value(json_object_get(holder, waiting->holder[1]));
    bool more = strcmp(answer->why, answer_text(answer, "title")) != 0; /* of a holder of the same name */
    if (name)
        cli_say(waiting->line, "waiting for %s: %s has it%s%s", waiting->what, name, more ? "; " : "",
                more ? answer->why : "");
}

static bool ask(struct waiting *waiting, const char *target, uint64_t wait_ms, struct answer *answer)
{
    struct buffer whole = {0};
    buffer_add_text(&whole, target);
    target_parameter(&whole, "lease");
    buffer_printf(&whole, "%s&wait=%llums", waiting->lease.id, (unsigned long long)wait_ms);
    struct request request = {.method = "POST",
                              .target = target_text(&whole),
                              .repeatable = waiting->repeatable,
                              .wait_ms = wait_ms,
                              .until_ms = boot_ms() + CLIENT_PATIENCE_MS};
    client_attend(waiting->client, waiting->fds, attend, waiting);
    bool granted = client_ask(waiting->client, &request, answer) &&
                   (!waiting->is_granted || waiting->is_granted(answer));
    buffer_free(&whole);
    name_option(answer);
    if (waiting->signal) end_by_signal(waiting);
    return granted;
}

static bool no_answer(const struct answer *answer)
{
    return answer->status == 0 || answer->status == 429 || answer->status >= 500;
}

/* On a lease of its own. False: a refusal that lasts. */
static bool try_once(struct waiting *waiting, const char *target, uint64_t wait_ms, struct answer *answer,
                     bool *granted)
{
    *granted = false;
    if (*waiting->lease.id) {
        *granted = ask(waiting, target, wait_ms, answer);
        bool over = answer->status == 410 || !*waiting->lease.id;
        if (over || (no_answer(answer) && !waiting->repeatable)) *waiting->lease.id = 0; /* begin anew */
        if (*granted || over || answer->status == 423 || answer->status == 200) return true;
    } else if (client_lease_make(&waiting->lease, waiting->line, waiting->client, waiting->owner, answer)) {
        return waiting->connected = true;
    }
    if (waiting->signal) end_by_signal(waiting);
    if (!waiting->connected || !no_answer(answer) || answer->locked_out) return false;
    cli_say(waiting->line, "%s; trying again", answer->why);
    client_pause(waiting->client, boot_ms() + PAUSE_MS);
    return true;
}

int waiting_for(struct waiting *waiting, const char *target, uint64_t wait_ms, struct answer *answer)
{
    uint64_t now = boot_ms(), end_ms = wait_ms < UINT64_MAX - now ? now + wait_ms : UINT64_MAX;
    waiting->end_ms = end_ms;
    bool look = waiting->holder[0] && isatty(STDERR_FILENO), granted = false;
    for (;;) {
        bool fresh = !*waiting->lease.id;
        now = boot_ms();
        wait_ms = look || now >= end_ms ? 0 : end_ms - now < SLICE_MS ? end_ms - now : SLICE_MS;
        bool go_on = try_once(waiting, target, wait_ms, answer, &granted);
        if (waiting->late && !granted) {
            if (!answer->status && !answer->tls_failed)
                snprintf(answer->why, sizeof answer->why, "no node answers");
            return EXIT_TIME;
        }
        if (!go_on && waiting->settled && strcmp(answer_text(answer, "code"), waiting->settled) == 0)
            return 0;
        if (!go_on) return cli_failed(waiting->line, answer);
        if (granted && boot_ms() < client_lease_stop_ms(&waiting->lease)) return 0;
        if (granted) client_lease_end(&waiting->lease, waiting->client); /* so late that it may be over */
        if (fresh || granted) continue;
        if (look && answer->status == 423) say_who(waiting, answer);
        if (!look && boot_ms() >= end_ms) return EXIT_TIME;
        look = false;
    }
}
