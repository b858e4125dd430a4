#include "coordd/cli/supervision/nesting.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum { META_MAX = 2000, READS_MAX = 16, LEASE_MAX = 24, PATH_SIZE = 800 };

static const char variable[] = "COORD_HELD", lock_prefix[] = "/v1/locks/", meta_prefix[] = "nested in ";

struct grant {
    char lease[LEASE_MAX], path[PATH_SIZE];
};

static const char *enclosing(void)
{
    const char *list = getenv(variable);
    return list ? list : "";
}

bool nesting_is_nested(void)
{
    return *enclosing();
}

void nesting_export(const char *lease, const char *path)
{
    struct buffer list = {0};
    buffer_printf(&list, "%s%s%s:%s", enclosing(), nesting_is_nested() ? " " : "", lease, path);
    setenv(variable, target_text(&list), 1);
    buffer_free(&list);
}

void nesting_add_meta(struct buffer *target)
{
    if (!nesting_is_nested() || strlen(enclosing()) > META_MAX) return;
    target_parameter(target, "meta");
    target_add(target, "%s%s", meta_prefix, enclosing());
}

/* Consumes the first grant of a list. Lists also come from other clients, so the path may contain only what
 * percent-encoding produces. */
static bool next_grant(const char **list, struct grant *grant)
{
    int size = 0;
    if (sscanf(*list, " %23[A-Za-z0-9]:%799[A-Za-z0-9/%._~-]%n", grant->lease, grant->path, &size) != 2)
        return false;
    *list += size;
    return true;
}

static const char *string_in(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? text : "";
}

bool nesting_is_held_by(const json_t *state, const char *lease)
{
    const json_t *holders = json_object_get(state, "holders");
    for (size_t i = 0; i < json_array_size(holders); i++)
        if (strcmp(string_in(json_array_get(holders, i), "lease"), lease) == 0) return true;
    return strcmp(string_in(json_object_get(state, "leader"), "lease"), lease) == 0 ||
           strcmp(string_in(state, "lease"), lease) == 0;
}

/* A waiter for a semaphore does not depend on any particular holder. */
static bool is_semaphore(const json_t *state)
{
    return strcmp(string_in(state, "mode"), "semaphore") == 0;
}

struct search {
    struct client *client;
    const struct client_lease *lease;
    const char *path; /* what this process waits for */
    struct response wanted;
    int reads_left;
    char owner[256]; /* the waiter that closes the cycle */
};

static bool read_state(struct search *search, const char *path, struct response *response)
{
    struct request request = {.target = path};
    client_lease_set_timeouts(search->lease, &request);
    request.until_ms = boot_ms();
    if (search->reads_left-- <= 0) return false;
    if (client_send(search->client, &request, response)) return true;
    if (!response->status) search->reads_left = 0; /* further timeouts would delay the renewal */
    return false;
}

static bool holds_wanted(const struct search *search, const char *list)
{
    struct grant grant;
    while (next_grant(&list, &grant))
        if (strcmp(grant.path, search->path) == 0 && nesting_is_held_by(search->wanted.json, grant.lease))
            return true;
    return false;
}

/* For a client that may use the object but not read it. An enclosing wrapper revokes its lease when it ends, and
 * a client may read its own leases. */
static bool has_live_lease_for_wanted(struct search *search)
{
    struct response response = {0};
    struct grant grant;
    bool alive = false;
    for (const char *list = enclosing(); !alive && next_grant(&list, &grant);) {
        char path[sizeof "/v1/leases/" + LEASE_MAX];
        snprintf(path, sizeof path, "/v1/leases/%s", grant.lease);
        alive = strcmp(grant.path, search->path) == 0 && read_state(search, path, &response);
    }
    response_free(&response);
    return alive;
}

/* Goes through the waiters for one lock, and queues the grants that each of them keeps from being released.
 * Only waiters with a lower lease ID count, so that exactly one member of a cycle finds it. */
static bool visit_waiters(struct search *search, const json_t *lock, struct buffer *queue)
{
    const json_t *waiters = json_object_get(lock, "waiters");
    for (size_t i = 0; i < json_array_size(waiters); i++) {
        const json_t *waiter = json_array_get(waiters, i);
        const char *list = string_in(waiter, "meta");
        if (strncmp(list, meta_prefix, sizeof meta_prefix - 1) != 0) continue;
        list += sizeof meta_prefix - 1;
        if (strcmp(string_in(waiter, "lease"), search->lease->id) >= 0) continue;
        snprintf(search->owner, sizeof search->owner, "%s", string_in(waiter, "owner"));
        if (holds_wanted(search, list)) return true;
        for (struct grant grant; next_grant(&list, &grant);)
            buffer_printf(queue, " %s:%s", grant.lease, grant.path);
    }
    return false;
}

/* Searches breadth-first among the clients that wait, directly or indirectly, for an enclosing wrapper. */
static bool finds_cycle(struct search *search)
{
    struct buffer queue = {0};
    struct response lock = {0};
    struct grant grant;
    bool found = false;
    buffer_add_text(&queue, enclosing());
    for (size_t offset = 0; !found && search->reads_left > 0;) {
        const char *start = target_text(&queue), *rest = start + offset;
        if (!next_grant(&rest, &grant)) break;
        offset = (size_t)(rest - start);
        found = strncmp(grant.path, lock_prefix, sizeof lock_prefix - 1) == 0 &&
                read_state(search, grant.path, &lock) && !is_semaphore(lock.json) &&
                nesting_is_held_by(lock.json, grant.lease) && visit_waiters(search, lock.json, &queue);
    }
    response_free(&lock);
    buffer_free(&queue);
    return found;
}

bool nesting_finds_deadlock(const struct cli_args *args, struct client *client,
                            const struct client_lease *lease, const char *path, const char *description)
{
    struct search search = {.client = client, .lease = lease, .path = path, .reads_left = READS_MAX};
    bool known = read_state(&search, path, &search.wanted);
    bool own = known ? holds_wanted(&search, enclosing())
                     : search.wanted.status == 403 && has_live_lease_for_wanted(&search);
    bool cycle = known && !own && !is_semaphore(search.wanted.json) && finds_cycle(&search);
    if (own)
        cli_message(
            args,
            "deadlock: %s is held by the coordd %s that this command runs under; do not request it twice",
            description, args->usage->name);
    if (cycle)
        cli_message(args,
                    "deadlock: %s is held by a job in which %s is waiting for this job; take nested locks in "
                    "the same order everywhere",
                    description, search.owner);
    response_free(&search.wanted);
    return own || cycle;
}
