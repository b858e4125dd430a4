/* A lease of this client, and its renewal. */
#ifndef COORDD_CLIENT_LEASE_H
#define COORDD_CLIENT_LEASE_H

#include "coordd/client/cli_args.h"

/* It lasts for ttl_ms from sent_ms on, less 1 % for clocks that run apart. */
struct client_lease {
    char id[24];
    uint64_t ttl_ms;
    uint64_t sent_ms;     /* when the request was sent that renewed it last */
    uint64_t interval_ms; /* how often to renew it, if the cluster says so; 0: by its ttl */
};

enum renewal { RENEWAL_OK, RENEWAL_LOST, RENEWAL_FAILED };

/* With the --ttl of the line, else of 15 s. */
bool client_lease_create(struct client_lease *lease, const struct cli_args *args, struct client *client,
                         const char *owner, struct response *response);
/* By a POST to the target, which names the lease or what is attached to it, until then. */
enum renewal client_lease_renew(struct client_lease *lease, struct client *client, const char *target,
                                uint64_t until_ms, struct response *response);
/* Takes it from an answer that granted or renewed it. */
void client_lease_confirm(struct client_lease *lease, const struct response *response);
/* When a command that needs it gets SIGTERM, and SIGKILL; the rest is for clocks that differ. */
uint64_t client_lease_stop_ms(const struct client_lease *lease);
uint64_t client_lease_kill_ms(const struct client_lease *lease);
uint64_t client_lease_due_ms(const struct client_lease *lease); /* to be renewed */
/* For a request that is of use while it lasts: no node is waited for too long, and not all of them for ever.
 */
void client_lease_set_timeouts(const struct client_lease *lease, struct request *request);
/* Ends it with all that is attached to it. */
void client_lease_revoke(struct client_lease *lease, struct client *client);

#endif
