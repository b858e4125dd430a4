/* Waits for a grant on a lease, and renews that lease during the wait. The lease keeps the client's place
 * in the wait queue if the node that has the request fails, and it frees everything if the client dies. */
#ifndef COORDD_CLI_WAITING_H
#define COORDD_CLI_WAITING_H

#include "coordd/cli/supervision/lease.h"

enum { KEY_AGE_MAX_MS = 480000 }; /* A node stores a response for 10 minutes, which must cover all retries. */

struct waiting {
    struct cli_args *args;
    const char *owner;        /* the owner of the lease */
    const char *description;  /* what the client waits for, as named in messages */
    const char *path;         /* its API path if it is a lock, an election or run-once work; otherwise NULL */
    const char *holder[2];    /* where a rejection names the holder, such as {"holder", "owner"} */
    const char *settled_code; /* error code that ends the wait successfully, or NULL */
    const char *retry_code;   /* an error code after which the wait starts again, or NULL */
    struct slice body;        /* JSON arguments in addition to those of the target, if any */
    bool idempotent;          /* as in struct request */
    bool may_idle;            /* A program that closes its pipe meanwhile has not missed anything. */
    enum retry_pacing pacing; /* likewise */
    bool (*is_granted)(const struct response *response); /* NULL: every 2xx response is a grant */
    struct client_lease lease;                           /* the lease to which the grant is attached */
    /* If set, this runs after a grant and may delay the command. False means that the grant was lost. */
    bool (*confirm)(struct waiting *waiting, const struct response *grant);
    void (*before_end)(struct waiting *waiting); /* If set, this runs before waiting_end revokes the lease. */
    void *context;
    bool failed; /* `confirm` sets this after it has printed an error, which ends the wait. */
    /* Internal state: */
    struct client *client, *renewer;
    struct idempotency_key key;  /* that of the latest request, while its outcome is unknown */
    uint64_t short_waits_end_ms; /* Until then, requests wait only briefly. */
    int fds[2], signal;
    uint64_t end_ms;            /* when --wait expires */
    uint64_t connect_end_ms;    /* when to give up if no node has ever responded */
    uint64_t deadlock_check_ms; /* when to look for a deadlock next; 0: never */
    const char *target;         /* the request for the grant, without its lease and wait */
    uint64_t notice_ms;         /* when to name the holder; 0: never */
    uint64_t notice_pause_ms;   /* the time from the latest attempt to do that until the next one */
    bool connected, timed_out, deadlocked, outage_reported;
};

/* Opens the HTTP clients. Prints an error and returns false on failure. */
bool waiting_open(struct waiting *waiting);
/* Returns 0 if `response` holds a grant or the settled_code error. Otherwise returns an exit code, after
 * printing the error unless the code is EXIT_TIMEOUT. On a signal or a closed pipe, it revokes the lease and
 * terminates the process. */
int waiting_for(struct waiting *waiting, const char *target, uint64_t wait_ms, struct response *response);
/* These two replace waiting_for if another request has attached the next grant to the lease. The first handles signals
 * in the same way, and returns false if the lease may end too soon. The second returns false, after revoking the lease,
 * if the command must not start. */
bool waiting_resume(struct waiting *waiting);
bool waiting_accept(struct waiting *waiting, const struct response *grant);
/* Prints `prefix`, what the client waits for, and the holder or other obstacle that `response` reports. */
void waiting_report(const struct waiting *waiting, const char *prefix, const struct response *response);
/* Starts the time limit of --wait, for a caller that sends its own requests with waiting->client. */
void waiting_begin(struct waiting *waiting, uint64_t wait_ms);
/* Call this after such a request has failed. If a retry can succeed, it pauses and returns true. On a signal,
 * it terminates the process. */
bool waiting_retry(struct waiting *waiting, const struct response *response);
/* Closes the HTTP clients but keeps the lease. Call it before a supervisor is created. */
void waiting_close(struct waiting *waiting);
/* Revokes the lease and closes the HTTP clients. */
void waiting_end(struct waiting *waiting);

/* Returns HOST:PID, which identifies this process to other clients. */
const char *waiting_default_owner(void);

#endif
