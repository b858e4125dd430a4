#include "coordd/cli/dns/hosts.h"

#include "coordd/cli/address.h"
#include "coordd/cli/dns/feed.h"

#include <netdb.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ROUND_MS = 1000, REFRESH_MS = 10000, READ_SIZE = 65536 };

/* --- in the process of a round --- */

struct round {
    const struct cli_args *args;
    const struct dns_zone *known;
    struct dns_feed out;
    json_t *done; /* the set of names that this round has written */
    bool refreshes, only_new;
};

static struct slice ip_of(const struct addrinfo *info)
{
    const void *address = info->ai_addr;
    if (info->ai_family == AF_INET)
        return slice_of(&((const struct sockaddr_in *)address)->sin_addr, IPV4_SIZE);
    return slice_of(&((const struct sockaddr_in6 *)address)->sin6_addr, IPV6_SIZE);
}

/* The lowest address does not depend on the order of the resolver's response. */
static void add_lowest(struct buffer *targets, const struct addrinfo *list, int family)
{
    struct dns_target lowest = {0};
    for (; list; list = list->ai_next)
        if (list->ai_family == family && (!lowest.host.size || slice_compare(ip_of(list), lowest.host) < 0))
            lowest.host = ip_of(list);
    if (lowest.host.size) dns_update_copy_target(targets, &lowest);
}

/* Returns false if the name should keep its addresses, because the resolver has failed. */
static bool look_up(const struct round *round, const char *name, bool reports, struct buffer *targets)
{
    struct addrinfo *list = NULL;
    int error = getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list);
    if (error && reports) cli_message(round->args, "cannot resolve %s: %s", name, gai_strerror(error));
    if (error) return error == EAI_NONAME || error == EAI_NODATA;
    add_lowest(targets, list, AF_INET);
    add_lowest(targets, list, AF_INET6);
    freeaddrinfo(list);
    return true;
}

static void write_host(void *context, const struct dns_target *target)
{
    struct round *round = context;
    struct buffer targets = {0};
    char name[DNS_NAME_MAX + 1];
    if (!target->is_name) return;
    snprintf(name, sizeof name, "%.*s", SLICE_ARGS(slice_skip(target->host, 1)));
    for (size_t at = target->host.data[0] + 1u; at < target->host.size; at += target->host.data[at] + 1u)
        name[at - 1] = '.';
    const struct dns_targets *old = dns_zone_find(round->known, target->host);
    if ((old && round->only_new) || json_object_get(round->done, name)) return;
    json_object_set_new(round->done, name, json_true());
    bool replaced = (!old || round->refreshes) && look_up(round, name, !old || old->count, &targets);
    for (size_t i = 0; !replaced && old && i < old->count; i++)
        dns_update_copy_target(&targets, &old->items[i]);
    dns_update_name(&round->out.updates, name, NULL, &targets);
    dns_feed_flush(&round->out);
    buffer_free(&targets);
}

/* Writes every name that is in use, and the new ones first. */
static _Noreturn void run_round(struct round *round, const struct dns_responder *responder)
{
    for (int pass = 0; pass < 2; pass++) {
        round->only_new = pass == 0;
        dns_zone_each_target(&responder->leaders, write_host, round);
        dns_zone_each_target(&responder->groups, write_host, round);
    }
    _exit(EXIT_DONE);
}

/* --- in the main process --- */

int dns_hosts_prepare(struct dns_hosts *hosts, const struct dns_responder *responder,
                      struct dns_listener *listener, const struct cli_args *args)
{
    int ends[2];
    uint64_t now = boot_ms();
    if (hosts->process) return hosts->pipe;
    if (now < hosts->round_ms || pipe(ends)) return -1;
    bool refreshes = now >= hosts->refresh_ms;
    if (refreshes) hosts->refresh_ms = now + REFRESH_MS;
    hosts->round_ms = now + ROUND_MS;
    pid_t process = fork();
    if (process == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        dns_listener_close(listener);
        close(ends[0]);
        struct round round = {.args = args,
                              .known = &hosts->zone,
                              .out = {.pipe = ends[1]},
                              .done = json_object(),
                              .refreshes = refreshes};
        run_round(&round, responder);
    }
    close(ends[1]);
    if (process < 0) {
        close(ends[0]);
        return -1;
    }
    hosts->process = process;
    return hosts->pipe = ends[0];
}

/* A complete round replaces the zone, which removes the names that are no longer in use. */
static void end_round(struct dns_hosts *hosts)
{
    int status = -1;
    close(hosts->pipe);
    waitpid(hosts->process, &status, 0);
    if (!status) dns_zone_free(&hosts->zone);
    dns_zone_apply(&hosts->zone, buffer_slice(&hosts->updates));
    hosts->updates.size = hosts->applied = 0;
    hosts->process = 0;
}

void dns_hosts_read(struct dns_hosts *hosts)
{
    ssize_t got = read(hosts->pipe, buffer_reserve(&hosts->updates, READ_SIZE), READ_SIZE);
    if (got <= 0) {
        end_round(hosts);
        return;
    }
    hosts->updates.size += (size_t)got;
    hosts->applied += dns_zone_apply(&hosts->zone, slice_skip(buffer_slice(&hosts->updates), hosts->applied));
}

void dns_hosts_free(struct dns_hosts *hosts)
{
    if (hosts->process && kill(hosts->process, SIGKILL) == 0) end_round(hosts);
    dns_zone_free(&hosts->zone);
    buffer_free(&hosts->updates);
}
