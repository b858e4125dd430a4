#include "coordd/client/lease.h"

#include <stdio.h>

enum { TRY_MAX_MS = 5000 };

void client_lease_confirm(struct client_lease *lease, const struct answer *answer)
{
    if (*answer_text(answer, "lease"))
        snprintf(lease->id, sizeof lease->id, "%s", answer_text(answer, "lease"));
    uint64_t ttl_ms = answer_number(answer, "ttl_ms");
    lease->ttl_ms = ttl_ms ? ttl_ms : answer_number(answer, "expires_in_ms");
    lease->sent_ms = answer->sent_ms;
    lease->every_ms = answer_number(answer, "heartbeat_in_ms");
}

bool client_lease_make(struct client_lease *lease, const struct cli_args *line, struct client *client,
                       const char *owner, struct answer *answer)
{
    struct buffer target = {0};
    const char *ttl = cli_option(line, "ttl");
    target_add(&target, "/v1/leases?ttl=%s&owner=%s", ttl ? ttl : "15s", owner);
    struct request request = {.method = "POST", .target = target_text(&target)};
    bool made = client_ask(client, &request, answer);
    if (made) client_lease_confirm(lease, answer);
    buffer_free(&target);
    return made;
}

enum renewal client_lease_renew(struct client_lease *lease, struct client *client, const char *target,
                                uint64_t until_ms, struct answer *answer)
{
    struct request request = {.method = "POST",
                              .target = target,
                              .repeatable = true,
                              .try_ms = least(lease->ttl_ms / 6, TRY_MAX_MS),
                              .until_ms = until_ms};
    if (client_ask(client, &request, answer)) {
        client_lease_confirm(lease, answer);
        return RENEWED;
    }
    return answer->status == 404 || answer->status == 409 || answer->status == 410 ? GONE : UNANSWERED;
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
    return lease->sent_ms + (lease->every_ms ? lease->every_ms : lease->ttl_ms / 3);
}

void client_lease_limit(const struct client_lease *lease, struct request *request)
{
    request->try_ms = least(lease->ttl_ms / 6, TRY_MAX_MS);
    request->until_ms = least(lease->sent_ms + lease->ttl_ms, boot_ms() + CLIENT_PATIENCE_MS);
}

void client_lease_end(struct client_lease *lease, struct client *client)
{
    struct answer answer = {0};
    struct buffer target = {0};
    if (!*lease->id) return;
    target_add(&target, "/v1/leases/%s", lease->id);
    struct request request = {.method = "DELETE", .target = target_text(&target), .repeatable = true};
    client_lease_limit(lease, &request);
    client_ask(client, &request, &answer);
    answer_free(&answer);
    buffer_free(&target);
    *lease->id = 0;
}
