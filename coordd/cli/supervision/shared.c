#include "coordd/cli/supervision/shared.h"

#include "coordd/cli/supervision/tree.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { KILL_POLL_MS = 20 }; /* SIGKILL is repeated at this interval, to catch newly started processes */

uint64_t run_timeout_stop_ms(const struct run *run)
{
    if (!run->timeout_ms) return UINT64_MAX;
    uint64_t margin_ms = run->is_deadline ? lesser(run->timeout_ms / 10, STOP_GRACE_MS)
                                          : lesser(run->timeout_ms / 4, STOP_GRACE_MS * 3 / 2);
    return run->started_ms + run->timeout_ms - margin_ms;
}

void shared_write_mail(struct shared *shared, struct slice mail)
{
    if (pwrite(shared->mailbox, mail.data, mail.size, 0) != (ssize_t)mail.size) abort();
    shared->mail_size = mail.size;
}

void shared_read_mail(const struct shared *shared, struct buffer *mail)
{
    size_t size = shared->mail_size;
    mail->size = 0;
    if (pread(shared->mailbox, buffer_reserve(mail, size), size, 0) != (ssize_t)size) abort();
    mail->size = size;
}

bool shared_begin_stop(struct shared *shared)
{
    return atomic_compare_exchange_strong(&shared->phase, &(enum phase){PHASE_WORKING}, PHASE_STOPPING);
}

void shared_set_deadlines(struct shared *shared, const struct run *run)
{
    uint64_t stop_ms = run_timeout_stop_ms(run), kill_ms = UINT64_MAX;
    uint64_t margin_ms = run->is_deadline ? 0 : lesser(run->timeout_ms / 10, STOP_GRACE_MS / 2);
    if (run->timeout_ms) kill_ms = run->started_ms + run->timeout_ms - margin_ms;
    if (!run->outlives_lease) {
        stop_ms = lesser(stop_ms, client_lease_stop_ms(&run->lease));
        kill_ms = lesser(kill_ms, client_lease_kill_ms(&run->lease));
    }
    if (atomic_load(&shared->stop_end_ms)) kill_ms = lesser(kill_ms, atomic_load(&shared->stop_end_ms));
    atomic_store(&shared->sent_ms, run->lease.sent_ms);
    atomic_store(&shared->kill_ms, kill_ms);
    atomic_store(&shared->stop_ms, stop_ms);
}

/* Sends SIGCHLD to this process at the boot_ms time `ms`. A poll timeout does not advance while the
 * machine is suspended, but this timer fires immediately on resume if the time has passed. */
static void wake_at(uint64_t ms)
{
    static timer_t timer;
    static pid_t owner; /* the process that created the timer, since fork does not inherit timers */
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCHLD};
    struct itimerspec at = {
        .it_value = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000}};
    if (owner != getpid() && timer_create(CLOCK_BOOTTIME, &event, &timer)) return;
    owner = getpid();
    timer_settime(timer, TIMER_ABSTIME, &at, NULL);
}

int shared_enforce_deadlines(struct shared *shared, pid_t supervisor)
{
    uint64_t now = boot_ms(), stop_ms = atomic_load(&shared->stop_ms),
             kill_ms = atomic_load(&shared->kill_ms);
    if (now >= kill_ms) {
        if (shared_begin_stop(shared) && now >= stop_ms) shared->result.lost = true;
        if (kill_ms == atomic_load(&shared->stop_end_ms)) shared->result.grace_expired = true;
        if (tree_signal(supervisor, SIGKILL)) shared->result.killed = true;
        return KILL_POLL_MS;
    }
    if (now >= stop_ms && shared_begin_stop(shared)) {
        shared->result.lost = true;
        tree_signal(supervisor, SIGTERM);
    }
    uint64_t next = now >= stop_ms ? kill_ms : lesser(stop_ms, kill_ms);
    if (next != UINT64_MAX) wake_at(next);
    return next - now < 1000 ? (int)(next - now) : 1000;
}

void run_capture(void *context, struct slice chunk)
{
    struct run *run = context;
    struct buffer *tail = run->output_tail;
    size_t capacity = run->output_max + 1 - run->output->size;
    buffer_add(run->output, chunk.data, lesser(chunk.size, capacity));
    buffer_add_slice(tail, chunk);
    if (tail->size <= RUN_TAIL_MAX) return;
    memmove(tail->data, tail->data + tail->size - RUN_TAIL_MAX, RUN_TAIL_MAX);
    tail->size = RUN_TAIL_MAX;
}

bool shared_take_answer(struct shared *shared, struct run *run)
{
    enum pipe_answer answer = shared->result.answer = atomic_load(&shared->answer);
    bool succeeded = answer == PIPE_DONE || run->pipe_use == PIPE_FOR_HOLDER;
    shared->result.malformed = atomic_load(&shared->malformed);
    shared->result.status = W_EXITCODE(succeeded ? 0 : 1, 0);
    if (answer != PIPE_WORKING && run->output) run_capture(run, slice_of(shared->text, shared->text_size));
    return answer != PIPE_WORKING;
}

bool shared_finish(struct shared *shared, struct run *run, struct client *client)
{
    bool abandoned = run->args->pipe && !shared->result.error && shared->result.answer == PIPE_WORKING;
    /* Unlike the exit of a stopped command, `done` shows that the work is complete. The cluster checks the token. */
    if (shared->result.answer == PIPE_DONE) shared->result.lost = shared->result.interrupted = false;
    return !abandoned && run->finish(run, client, &shared->result);
}
