#include "coordd/cli/supervision/lease.h"

#include "base/units.h"
#include "coord/codec/time_text.h"
#include "coord/lease/lease.h"

#include <jansson.h>
#include <stdio.h>

enum { ATTEMPT_MAX_MS = 5000, SANDBOX_INTERVAL_MS = 100 };

void client_lease_confirm(struct client_lease *lease, const struct response *response)
{
    if (*response_string(response, "lease"))
        snprintf(lease->id, sizeof lease->id, "%s", response_string(response, "lease"));
    uint64_t ttl_ms = response_number(response, "ttl_ms");
    bool limited = json_object_get(response->json, "max_hold_left_ms");
    uint64_t left_ms = response_number(response, "max_hold_left_ms");
    /* Near the end of max_hold, expires_in_ms is less than the TTL. */
    if (ttl_ms || !limited) lease->ttl_ms = ttl_ms ? ttl_ms : response_number(response, "expires_in_ms");
    if (limited) lease->limit_ms = response->sent_ms + left_ms - left_ms / 100;
    lease->sent_ms = response->sent_ms;
    lease->interval_ms = response_number(response, "heartbeat_in_ms");
    lease->in_sandbox = response->from_sandbox;
    *lease->failure = 0;
}

bool client_lease_create(struct client_lease *lease, const struct cli_args *args, struct client *client,
                         const char *owner, struct response *response)
{
    struct buffer target = {0};
    const char *ttl = cli_option(args, "ttl");
    uint64_t ms;
    /* The node would report the range of all leases, but the longest ones cannot hold a grant. */
    if (ttl && duration_from_text(slice_text(ttl), &ms) && (ms < LEASE_TTL_MIN_MS || ms > LEASE_TTL_MAX_MS)) {
        response_free(response);
        response->status = 400;
        snprintf(response->reason, sizeof response->reason, "--ttl must be from %s to %s",
                 units_duration(LEASE_TTL_MIN_MS).text, units_duration(LEASE_TTL_MAX_MS).text);
        return false;
    }
    target_add(&target, "/v1/leases?ttl=%s&owner=%s", ttl ? ttl : "15s", owner);
    struct request request = {.method = "POST", .target = target_text(&target)};
    bool created = client_send(client, &request, response);
    if (created) client_lease_confirm(lease, response);
    buffer_free(&target);
    return created;
}

/* Locks and elections report in `ended` what became of a fencing token that is no longer current. */
void client_lease_describe_failure(struct client_lease *lease, const struct response *response)
{
    static const char *const causes[][2] = {{"expired", "its lease expired"},
                                            {"revoked", "its lease was revoked"},
                                            {"broken", "it was taken away"},
                                            {"max_hold", "the time limit of --max-hold expired"},
                                            {"released", "another process released it"},
                                            {"resigned", "another process resigned with its fencing token"},
                                            {"transferred", "it was transferred to another client"}};
    json_t *ended = json_object_get(response->json, "ended");
    const char *reason = json_string_value(json_object_get(ended, "reason"));
    const char *detail = json_string_value(json_object_get(ended, "detail"));
    const char *cause = response->status || response->tls_failed || response->misdirected
                            ? response->reason
                            : "no node responded";
    for (size_t i = 0; reason && i < sizeof causes / sizeof *causes; i++)
        if (strcmp(reason, causes[i][0]) == 0) cause = causes[i][1];
    if (!detail && cause == response->reason) detail = reason;
    snprintf(lease->failure, sizeof lease->failure, detail ? "%.240s (%.260s)" : "%.500s", cause, detail);
}

enum renewal_result client_lease_renew(struct client_lease *lease, struct client *client, const char *target,
                                       uint64_t until_ms, struct response *response)
{
    struct request request = {.method = "POST",
                              .target = target,
                              .idempotent = true,
                              .renews = true,
                              .attempt_ms = lesser(lease->ttl_ms / 6, ATTEMPT_MAX_MS),
                              .until_ms = until_ms};
    if (client_send(client, &request, response)) {
        client_lease_confirm(lease, response);
        return RENEWAL_OK;
    }
    client_lease_describe_failure(lease, response);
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

uint64_t client_lease_interval_ms(const struct client_lease *lease)
{
    return lease->interval_ms ? lease->interval_ms : lease->ttl_ms / 3;
}

uint64_t client_lease_due_ms(const struct client_lease *lease)
{
    uint64_t interval_ms = client_lease_interval_ms(lease);
    return lease->sent_ms + (lease->in_sandbox ? lesser(interval_ms, SANDBOX_INTERVAL_MS) : interval_ms);
}

void client_lease_set_timeouts(const struct client_lease *lease, struct request *request)
{
    request->attempt_ms = lesser(lease->ttl_ms / 6, ATTEMPT_MAX_MS);
    request->until_ms = lesser(lease->sent_ms + lease->ttl_ms, boot_ms() + CLIENT_RETRY_MS);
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
