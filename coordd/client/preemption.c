#include "coordd/client/preemption.h"

#include "coord/codec/time_text.h"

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

static bool was_preempted(const json_t *term)
{
    const char *detail = json_string_value(json_object_get(term, "detail"));
    return detail && strstr(detail, "preempt");
}

static uint64_t time_in(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    uint64_t ms;
    return text && time_from_text(slice_text(text), &ms) ? ms : 0;
}

/* A candidate that crashed while it waited for a preempted leader may restart with --on-conflict takeover. The
 * preemption is then further back in the history, behind the terms that were taken over. */
static bool follows_recent_preemption(const json_t *election, uint64_t ttl_ms)
{
    const json_t *history = json_object_get(election, "history");
    uint64_t since_ms = time_in(json_object_get(election, "leader"), "since");
    for (size_t i = 0; i < json_array_size(history); i++) {
        const json_t *term = json_array_get(history, i);
        const char *reason = json_string_value(json_object_get(term, "reason"));
        if (was_preempted(term)) return time_in(term, "ended") + ttl_ms > since_ms;
        if (!reason || strcmp(reason, "transferred") != 0) break;
    }
    return false;
}

/* Returns false only if no preempted leader can still be running. Sets *previous_token if this campaign has
 * preempted one. */
static bool may_have_preempted(struct waiting *waiting, uint64_t *previous_token)
{
    struct response response = {0};
    bool known = read_once(waiting, waiting->path, &response);
    const json_t *previous = json_array_get(json_object_get(response.json, "history"), 0);
    bool preempted =
        !known || was_preempted(previous) || follows_recent_preemption(response.json, waiting->lease.ttl_ms);
    *previous_token = was_preempted(previous) ? number_in(previous, "token") : 0;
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
    if (predecessor->expires_in_ms > waiting->lease.ttl_ms * 5 / 4)
        cli_message(waiting->args, "warning: that leader has a longer TTL, so its command can overlap with a "
                                   "third candidate's; give all candidates the same --ttl");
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
