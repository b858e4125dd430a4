/* Waits until the cluster grants something, on a lease that is renewed meanwhile: the place in the queue
 * outlives the node that has the request, and nothing stays with a client that goes away. */
#ifndef COORDD_CLIENT_WAITING_H
#define COORDD_CLIENT_WAITING_H

#include "coordd/client/lease.h"

struct waiting {
    struct cli_args *args;
    const char *owner;        /* of the lease */
    const char *description;  /* is waited for */
    const char *holder[2];    /* where a refusal tells who has it: {"holder", "owner"} */
    const char *settled_code; /* the code of a refusal that is as good as a grant; NULL: there is none */
    bool idempotent;          /* the request, as in client.h */
    bool (*is_granted)(const struct response *response); /* NULL: by any success */
    struct client_lease lease;                           /* on which it is granted */
    /* Its own: */
    struct client *client, *renewer;
    int fds[2], signal;
    uint64_t end_ms; /* of --wait */
    bool connected, timed_out;
};

/* Opens connections. False, and told: it could not. */
bool waiting_open(struct waiting *waiting);
/* 0: the answer says what is granted, or that it is settled. Else the exit code, and what there was to say is
 * told. A signal ends the process, after the lease. */
int waiting_for(struct waiting *waiting, const char *target, uint64_t wait_ms, struct response *response);
/* Closes the connections; the lease stays. Before a command is run. */
void waiting_close(struct waiting *waiting);
/* The same, and ends the lease. */
void waiting_end(struct waiting *waiting);

/* HOST:PID, for who looks at owners. */
const char *waiting_default_owner(void);

#endif
