/* A lease that this client holds, and its renewal. */
#ifndef COORDD_CLI_LEASE_H
#define COORDD_CLI_LEASE_H

#include "coordd/cli/cli_args.h"

/* The lease is valid for ttl_ms after sent_ms, minus 1% for clock drift. */
struct client_lease {
    char id[24];
    uint64_t ttl_ms;
    uint64_t sent_ms;     /* boot_ms at which the last successful grant or renewal was requested */
    uint64_t interval_ms; /* renewal interval set by the cluster; 0: a third of the TTL */
    uint64_t limit_ms;    /* boot_ms before which max_hold does not end the grant; 0: not reported */
    bool in_sandbox;   /* It is renewed often, so that the sandbox quickly sees that its holder is alive. */
    char failure[512]; /* why the last renewal failed; empty if it succeeded */
};

/* RENEWAL_YIELD means that the grant was renewed, but that its holder should give it up. */
enum renewal_result { RENEWAL_OK, RENEWAL_LOST, RENEWAL_FAILED, RENEWAL_YIELD };

/* Creates a lease with the TTL from --ttl (default: 15s). */
bool client_lease_create(struct client_lease *lease, const struct cli_args *args, struct client *client,
                         const char *owner, struct response *response);
/* Renews the lease with a POST to `target`, which names the lease or an object attached to it. Retries
 * until `until_ms`. RENEWAL_LOST means that the lease or the object no longer belongs to this client.
 * RENEWAL_FAILED means that the state is unknown. */
enum renewal_result client_lease_renew(struct client_lease *lease, struct client *client, const char *target,
                                       uint64_t until_ms, struct response *response);
/* Updates the lease from a response that granted or renewed it. */
void client_lease_confirm(struct client_lease *lease, const struct response *response);
/* These return when a command that depends on the lease gets SIGTERM (at 75% of the TTL) and SIGKILL (at
 * 90%). The rest of the TTL is a margin for clock drift. */
uint64_t client_lease_stop_ms(const struct client_lease *lease);
uint64_t client_lease_kill_ms(const struct client_lease *lease);
uint64_t client_lease_interval_ms(const struct client_lease *lease); /* between renewals, outside a sandbox */
uint64_t client_lease_due_ms(const struct client_lease *lease);      /* when the next renewal is due */
/* Sets the timeouts of a request that is only useful while the lease lasts. Each attempt gets a fraction
 * of the TTL, and retries stop when the lease expires or after CLIENT_RETRY_MS. */
void client_lease_set_timeouts(const struct client_lease *lease, struct request *request);
/* Revokes the lease, which releases everything attached to it. */
void client_lease_revoke(struct client_lease *lease, struct client *client);
/* Sets `failure` to the reason why a request about the lease or its grant has failed. */
void client_lease_describe_failure(struct client_lease *lease, const struct response *response);

#endif
