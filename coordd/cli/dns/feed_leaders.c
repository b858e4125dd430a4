/* Follows the leaders of all elections. A watch delivers the changes, but it is also silent on a node that has lost the
 * quorum. So the copy is served only while linearizable reads confirm that it lacks no change. */
#include "coordd/cli/dns/feed.h"

#include "coordd/cli/http/events.h"

#include <unistd.h>

#define PREFIX "/elections/"

enum {
    CONFIRM_MS = 500,
    SEARCH_MS = 50, /* for the node to search its history; without it, a busy node would report a change */
    ATTEMPT_MS = 1000,
    OVERDUE_MS = 900, /* a watch that is this late is replaced with a new list */
    VALID_MS = 3000   /* counted from the start of a read */
};

struct leaders {
    struct dns_feed *feed;
    json_t *values;    /* by election; "" if it has no leader */
    uint64_t revision; /* the copy has all changes up to this revision */
    /* The revision of a read that was ahead of the copy (0: none), and when that read was sent. */
    uint64_t awaited, awaited_ms;
    uint64_t confirm_ms, relist_ms;
    bool failed;   /* a read has failed, with the cause in feed->response */
    bool outdated; /* the watch cannot bring the copy up to date */
};

static void set_leader(struct leaders *leaders, const char *name, const char *value)
{
    struct buffer targets = {0};
    const char *old = json_string_value(json_object_get(leaders->values, name));
    if (old && strcmp(old, value) == 0) return;
    json_object_set_new(leaders->values, name, json_string(value));
    dns_update_add_target(&targets, slice_text(value), 1);
    dns_update_name(&leaders->feed->updates, name, NULL, &targets);
    buffer_free(&targets);
}

static void confirm(struct leaders *leaders, uint64_t read_ms)
{
    leaders->awaited = 0;
    dns_feed_confirm(leaders->feed, read_ms + VALID_MS);
}

static void collect_leader(void *values, json_t *election)
{
    const char *value = dns_feed_string(json_object_get(election, "leader"), "value");
    json_object_set_new(values, dns_feed_string(election, "name"), json_string(value));
}

static bool list(struct leaders *leaders)
{
    uint64_t started_ms = boot_ms();
    json_t *values = json_object(), *old = leaders->values;
    if (!dns_feed_list(leaders->feed, "/v1/elections", "elections", collect_leader, values,
                       &leaders->revision)) {
        json_decref(values);
        return false;
    }
    for (void *at = json_object_iter(old); at; at = json_object_iter_next(old, at))
        if (!json_object_get(values, json_object_iter_key(at)))
            dns_update_name(&leaders->feed->updates, json_object_iter_key(at), NULL, NULL);
    for (void *at = json_object_iter(values); at; at = json_object_iter_next(values, at))
        set_leader(leaders, json_object_iter_key(at), json_string_value(json_object_iter_value(at)));
    json_decref(old);
    leaders->values = values;
    leaders->relist_ms = dns_feed_relist_ms(json_object_size(values));
    confirm(leaders, started_ms);
    return true;
}

/* Asks whether an election has changed since the copy's revision. Returns false on failure. */
static bool check_copy(struct leaders *leaders)
{
    struct response *response = &leaders->feed->response;
    char target[128];
    snprintf(target, sizeof target, "/v1/elections?limit=1&since=%llu&wait=%dms",
             (unsigned long long)leaders->revision, SEARCH_MS);
    struct request request = {
        .target = target, .wait_ms = CONFIRM_MS, .attempt_ms = ATTEMPT_MS, .until_ms = boot_ms() + VALID_MS};
    bool changed = client_send(leaders->feed->client, &request, response);
    if (response->status == 304) confirm(leaders, response->sent_ms);
    if (!changed) return response->status == 304;
    if (!leaders->awaited) {
        leaders->awaited = response_number(response, "revision");
        leaders->awaited_ms = response->sent_ms;
    }
    leaders->outdated =
        leaders->awaited <= leaders->revision || response->sent_ms >= leaders->awaited_ms + OVERDUE_MS;
    return true;
}

static int poll_hook(void *context)
{
    struct leaders *leaders = context;
    uint64_t now = boot_ms();
    if (leaders->failed || leaders->outdated) return -1;
    if (now < leaders->confirm_ms) return (int)(leaders->confirm_ms - now);
    leaders->failed = !(now >= leaders->relist_ms ? list(leaders) : check_copy(leaders));
    leaders->confirm_ms = larger(now + CONFIRM_MS, boot_ms() + SEARCH_MS); /* the watch needs time too */
    return leaders->failed || leaders->outdated ? -1 : 0;
}

static bool handle_event(void *context, json_t *event)
{
    struct leaders *leaders = context;
    struct slice type = slice_text(dns_feed_string(event, "type"));
    const char *path = dns_feed_string(event, "path");
    uint64_t revision = (uint64_t)json_integer_value(json_object_get(event, "revision"));
    leaders->outdated |= slice_is(type, "reset");
    if (leaders->failed || leaders->outdated || slice_is(type, "end")) return false;
    if (revision <= leaders->revision) return true; /* a list has overtaken the watch */
    bool leads = slice_is(type, "elected") || slice_is(type, "proclaimed");
    if ((leads || slice_is(type, "ended")) && strlen(path) > strlen(PREFIX))
        set_leader(leaders, path + strlen(PREFIX),
                   leads ? dns_feed_string(json_object_get(event, "data"), "value") : "");
    if (json_is_true(json_object_get(event, "more"))) return true;
    leaders->revision = revision;
    dns_feed_flush(leaders->feed);
    if (leaders->awaited && revision >= leaders->awaited) confirm(leaders, leaders->awaited_ms);
    return true;
}

/* The poll hook also runs between two attempts, so the copy stays current where no watch can be opened. */
static void follow(struct leaders *leaders, struct client *watcher)
{
    struct response response = {0};
    for (uint64_t pause_ms = EVENTS_PAUSE_MS; !leaders->failed && !leaders->outdated;) {
        char target[128];
        snprintf(target, sizeof target, "/v1/watch?prefix=" PREFIX "&since=%llu",
                 (unsigned long long)leaders->revision);
        events_read(watcher, &(struct request){.target = target}, handle_event, leaders, &response);
        pause_ms = response.status == 200 ? EVENTS_PAUSE_MS : events_next_pause_ms(pause_ms);
        client_pause(watcher, boot_ms() + pause_ms);
    }
    response_free(&response);
}

void dns_feed_leaders(struct dns_feed *feed)
{
    struct leaders leaders = {.feed = feed, .values = json_object()};
    struct client *watcher = cli_client(feed->args);
    if (!watcher) _exit(EXIT_NO_RESPONSE);
    client_set_poll_hook(watcher, NULL, poll_hook, &leaders);
    for (;;) {
        leaders.outdated = false;
        leaders.failed = !list(&leaders);
        follow(&leaders, watcher);
        if (leaders.failed) dns_feed_back_off(feed, &feed->response);
    }
}
