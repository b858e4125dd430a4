#include "coordd/client/lease.h"

#include <stdio.h>

enum { ATTEMPT_MAX_MS = 5000 };

void client_lease_confirm(struct client_lease *lease, const struct response *response)
{
    if (*response_string(response, "lease"))
        snprintf(lease->id, sizeof lease->id, "%s", response_string(response, "lease"));
    uint64_t ttl_ms = response_number(response, "ttl_ms");
    lease->ttl_ms = ttl_ms ? ttl_ms : response_number(response, "expires_in_ms");
    lease->sent_ms = response->sent_ms;
    lease->interval_ms = response_number(response, "heartbeat_in_ms");
}

bool client_lease_create(struct client_lease *lease, const struct cli_args *args, struct client *client,
                         const char *owner, struct response *response)
{
    struct buffer target = {0};
    const char *ttl = cli_option(args, "ttl");
    target_add(&target, "/v1/leases?ttl=%s&owner=%s", ttl ? ttl : "15s", owner);
    struct request request = {.method = "POST", .target = target_text(&target)};
    bool created = client_send(client, &request, response);
    if (created) client_lease_confirm(lease, response);
    buffer_free(&target);
    return created;
}

enum renewal client_lease_renew(struct client_lease *lease, struct client *client, const char *target,
                                uint64_t until_ms, struct response *response)
{
    struct request request = {.method = "POST",
                              .target = target,
                              .idempotent = true,
                              .attempt_ms = min_ms(lease->ttl_ms / 6, ATTEMPT_MAX_MS),
                              .until_ms = until_ms};
    if (client_send(client, &request, response)) {
        client_lease_confirm(lease, response);
        return RENEWAL_OK;
    }
    return response->status == 404 || response->status == 409 || response->status == 410 ? RENEWAL_LOST
                                                                                         : RENEWAL_FAILED;
}

uint64_t client_lease_stop_ms(const struct client_lease *lease)
{
    return lease->sent_ms + lease->ttl_ms * 3 / 4;
}

uint64_t client_lease_kill_ms(const struct client_lease *lease)
{
    return lease->sent_ms + lease->ttl_ms * 9 / 10;
}

uint64_t client_lease_due_ms(const struct client_lease *lease)
{
    return lease->sent_ms + (lease->interval_ms ? lease->interval_ms : lease->ttl_ms / 3);
}

void client_lease_set_timeouts(const struct client_lease *lease, struct request *request)
{
    request->attempt_ms = min_ms(lease->ttl_ms / 6, ATTEMPT_MAX_MS);
    request->until_ms = min_ms(lease->sent_ms + lease->ttl_ms, boot_ms() + CLIENT_RETRY_MS);
}

void client_lease_revoke(struct client_lease *lease, struct client *client)
{
    struct response response = {0};
    struct buffer target = {0};
    if (!*lease->id) return;
    target_add(&target, "/v1/leases/%s", lease->id);
    struct request request = {.method = "DELETE", .target = target_text(&target), .idempotent = true};
    client_lease_set_timeouts(lease, &request);
    client_send(client, &request, &response);
    response_free(&response);
    buffer_free(&target);
    *lease->id = 0;
}
