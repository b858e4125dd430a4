/* What the main process and the supervisor share: their memory, and the steps that either of them can take. */
#ifndef COORDD_CLI_SHARED_H
#define COORDD_CLI_SHARED_H

#include "coordd/cli/supervision/run.h"

#include <stdatomic.h>
#include <sys/types.h>

enum { STOP_GRACE_MS = 10000 }; /* time from SIGTERM to SIGKILL, if the lease lasts that long */

/* A run goes through these phases in order, and may skip PHASE_STOPPING. */
enum phase {
    PHASE_WORKING,
    PHASE_STOPPING,  /* Either process has sent SIGTERM. */
    PHASE_REPORTING, /* The work has ended, and the supervisor runs the `finish` callback. */
    PHASE_FINISHED,  /* The supervisor is exiting. */
    PHASE_IDLE       /* Instead, it waits until the main process begins the next run of the series. */
};

/* The memory that the main process and the supervisor share. All times are boot_ms values. */
struct shared {
    _Atomic enum phase phase;
    int mailbox;           /* in a series, the in-memory file with the latest message or offer */
    atomic_bool dismissed; /* The series has ended. */
    atomic_bool offers;    /* The process that clears this is responsible for the offered grant. */
    /* Each run begins with zeroes from here up to `text`. */
    size_t mail_size;
    _Atomic uint64_t stop_ms, kill_ms; /* when the command gets SIGTERM and SIGKILL; UINT64_MAX: never */
    _Atomic uint64_t stop_end_ms;      /* when a voluntary stop must have ended; 0: there is none */
    _Atomic uint64_t sent_ms;          /* client_lease.sent_ms of the last renewal */
    atomic_uint terminations;          /* how many termination signals the main process has received */
    atomic_bool signal_due;            /* With --pipe, a signal is due for the program. */
    atomic_bool malformed;             /* With --pipe, the main process reports the rest of these fields. */
    _Atomic enum pipe_answer answer;
    size_t text_size;
    struct run_result result;
    char text[PIPE_TEXT_MAX];
};

/* Neither function waits for the other process, which may be paused. */
void shared_write_mail(struct shared *shared, struct slice mail);
void shared_read_mail(const struct shared *shared, struct buffer *mail);

/* Enters PHASE_STOPPING. Returns false if the run has already left PHASE_WORKING. */
bool shared_begin_stop(struct shared *shared);
/* Recomputes the deadlines from the lease and the timeout. Call it at the start and after each renewal. */
void shared_set_deadlines(struct shared *shared, const struct run *run);
/* Sends SIGTERM or SIGKILL to all descendants of the supervisor once the deadline for that signal has
 * passed. Returns the number of milliseconds until the next call is due. */
int shared_enforce_deadlines(struct shared *shared, pid_t supervisor);

/* Adds a chunk to the output of the run `context`. Output above the limit is discarded, so that the command never
 * blocks on a full pipe. */
void run_capture(void *context, struct slice chunk);
/* Copies the program's answer into shared->result and the run's output. Returns false if there is none yet. */
bool shared_take_answer(struct shared *shared, struct run *run);
/* Runs the `finish` callback, unless the grant is abandoned. Returns false if the grant was not released. */
bool shared_finish(struct shared *shared, struct run *run, struct client *client);

#endif
