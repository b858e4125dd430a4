#include "coordd/client/preemption.h"

#include <jansson.h>
#include <stdio.h>

enum { POLL_MS = 200 };

static bool read_once(struct waiting *waiting, const char *target, struct response *response)
{
    struct request request = {.target = target, .until_ms = boot_ms()};
    return client_send(waiting->client, &request, response);
}

static uint64_t number_in(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(object, name));
}

void preemption_prepare(struct waiting *waiting, struct predecessor *predecessor)
{
    struct response response = {0};
    read_once(waiting, waiting->path, &response);
    const json_t *leader = json_object_get(response.json, "leader");
    const char *lease = json_string_value(json_object_get(leader, "lease"));
    *predecessor = (struct predecessor){.token = number_in(leader, "token"),
                                        .expires_in_ms = number_in(leader, "expires_in_ms")};
    snprintf(predecessor->lease, sizeof predecessor->lease, "%s", lease ? lease : "");
    response_free(&response);
}

/* Returns false only if the previous term is known to have ended in another way. */
static bool may_have_preempted(struct waiting *waiting, uint64_t *previous_token)
{
    struct response response = {0};
    bool known = read_once(waiting, waiting->path, &response);
    const json_t *previous = json_array_get(json_object_get(response.json, "history"), 0);
    const char *detail = json_string_value(json_object_get(previous, "detail"));
    bool preempted = !known || (detail && strstr(detail, "preempt"));
    *previous_token = number_in(previous, "token");
    response_free(&response);
    return preempted;
}

bool preemption_wait(struct waiting *waiting, const struct predecessor *predecessor)
{
    struct response response = {0};
    struct buffer target = {0};
    uint64_t start_ms = boot_ms(), previous_token;
    if (!may_have_preempted(waiting, &previous_token)) return false;
    cli_message(waiting->args, "waiting for the preempted leader to stop");
    /* If the old lease cannot be read, estimate its TTL. A wrapper renews when two thirds of it are left. */
    uint64_t ttl_ms = predecessor->expires_in_ms * 3 / 2;
    if (ttl_ms < waiting->lease.ttl_ms) ttl_ms = waiting->lease.ttl_ms;
    bool readable = previous_token && previous_token == predecessor->token;
    target_add(&target, "/v1/leases/%s", predecessor->lease);
    while (boot_ms() < start_ms + ttl_ms && !waiting->signal && *waiting->lease.id) {
        if (readable && read_once(waiting, target_text(&target), &response))
            ttl_ms = response_number(&response, "ttl_ms");
        if (response.status == 404 || response.status == 410) break;
        readable &= response.status != 403;
        client_pause(waiting->client, boot_ms() + POLL_MS);
    }
    /* Let the lease expire instead of revoking it, or the next candidate would start too early. */
    if (waiting->signal) *waiting->lease.id = 0;
    response_free(&response);
    buffer_free(&target);
    return true;
}
