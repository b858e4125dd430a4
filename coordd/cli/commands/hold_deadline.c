#include "coordd/cli/commands/hold_deadline.h"

#include "base/check.h"
#include "coordd/cli/http/events.h"
#include "coordd/cli/cli_args.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static bool would_block(int file)
{
    return poll(&(struct pollfd){.fd = file, .events = POLLOUT}, 1, 0) == 0;
}

static void expire(int signal)
{
    static const char message[] =
        "coordd call: no keepalive arrived in time; another client may now be the holder or the leader\n";
    (void)signal;
    ssize_t written = would_block(STDERR_FILENO) ? 0 : write(STDERR_FILENO, message, sizeof message - 1);
    (void)written;
    _exit(EXIT_REJECTED);
}

/* The event after `held` must be a keepalive. */
static _Noreturn void exit_without_deadline(void)
{
    fputs("coordd call: the hold stream has no keepalives: " NODE_TOO_OLD "\n", stderr);
    exit(EXIT_NO_RESPONSE);
}

/* A signal also interrupts a blocked write. After the process was paused, it arrives before any buffered
 * event is read. */
static void expire_at(uint64_t at_ms)
{
    static timer_t timer;
    static bool created;
    if (!created) {
        sigset_t alarm;
        sigemptyset(&alarm);
        sigaddset(&alarm, SIGALRM);
        sigaction(SIGALRM, &(struct sigaction){.sa_handler = expire}, NULL);
        sigprocmask(SIG_UNBLOCK, &alarm, NULL);
        struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGALRM};
        if (timer_create(CLOCK_BOOTTIME, &event, &timer)) fatal("cannot create a timer: %s", strerror(errno));
        created = true;
    }
    if (at_ms <= boot_ms()) expire(SIGALRM);
    struct itimerspec at = {.it_value = {(time_t)(at_ms / 1000), (long)(at_ms % 1000) * 1000000}};
    timer_settime(timer, TIMER_ABSTIME, &at, NULL);
}

static uint64_t number_in(const json_t *event, const char *name)
{
    json_int_t number = json_integer_value(json_object_get(event, name));
    return number > 0 ? (uint64_t)number : 0;
}

static bool has_type(const json_t *event, const char *type)
{
    const char *found = json_string_value(json_object_get(event, "type"));
    return found && strcmp(found, type) == 0;
}

static bool print_held(struct hold_deadline *deadline)
{
    bool printed = !deadline->held || deadline->print(deadline->context, deadline->held);
    json_decref(deadline->held);
    deadline->held = NULL;
    return printed;
}

bool hold_deadline_event(struct hold_deadline *deadline, uint64_t sent_ms, json_t *event)
{
    bool keepalive = has_type(event, "keepalive");
    if (keepalive) {
        uint64_t elapsed_ms = number_in(event, "elapsed_ms");
        uint64_t step_ms = elapsed_ms > deadline->elapsed_ms ? elapsed_ms - deadline->elapsed_ms : 0;
        uint64_t previous_ms = deadline->written_ms ? deadline->written_ms : sent_ms;
        deadline->written_ms = lesser(boot_ms(), previous_ms + step_ms + step_ms / 1000);
        deadline->elapsed_ms = elapsed_ms;
        expire_at(deadline->written_ms + number_in(event, "expires_in_ms"));
    } else if (!deadline->written_ms) {
        if (deadline->held) exit_without_deadline();
        expire_at(boot_ms() + EVENTS_SILENCE_MS);
    }
    if (!print_held(deadline)) return false;
    if (has_type(event, "held") &&
        !deadline->written_ms) { /* it may have waited while this process was paused */
        deadline->held = json_incref(event);
        return true;
    }
    /* Skip periodic events while standard output is full. A blocked write would delay the next keepalive. */
    if ((keepalive || has_type(event, "bookmark")) && would_block(STDOUT_FILENO)) return true;
    return deadline->print(deadline->context, event);
}
