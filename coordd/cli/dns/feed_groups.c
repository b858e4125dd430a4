/* Follows all groups where /v1/discover is not available. A watch reports which have changed, and the cluster is asked
 * which of their members may receive traffic. It ranks the members of each tag separately. */
#include "coordd/cli/dns/feed.h"

#include "base/check.h"
#include "coordd/cli/http/events.h"

#include <unistd.h>

#define PREFIX "/groups/"
#define ALL_MEMBERS "" /* not a valid ID */

enum { IDLE_POLL_MS = 500, RETRY_DISCOVER_MS = 600000 };

/* A set is a JSON object whose values are ignored. */
struct groups {
    struct dns_feed *feed;
    json_t *published;  /* for each group and each of its tags, the set of members with that tag */
    json_t *changed;    /* for each group that must be read again, the set of changed members; oldest first */
    json_t *revisions;  /* for each published group, the revision of its members when they were read */
    uint64_t relist_ms; /* when to look for missed changes next */
    uint64_t end_ms;    /* when to try /v1/discover again */
    bool listed;        /* the watch has reported all existing groups */
    size_t unread;      /* how many of those have yet to be read */
    bool failed;        /* a read has failed */
};

static void add_to_set(json_t *sets, const char *name, const char *member)
{
    if (!json_object_get(sets, name)) json_object_set_new(sets, name, json_object());
    json_object_set_new(json_object_get(sets, name), member, json_true());
}

static void collect_tags(void *tags, json_t *member)
{
    const json_t *list = json_object_get(member, "tags");
    if (strcmp(dns_feed_string(member, "state"), "left") == 0) return;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *tag = json_string_value(json_array_get(list, i));
        if (tag && dns_name_append(&(struct dns_name){0}, slice_text(tag)))
            add_to_set(tags, tag, dns_feed_string(member, "id"));
    }
}

static bool list_targets(struct dns_feed *feed, const char *group, const char *tag, struct buffer *targets,
                         uint64_t *revision)
{
    struct buffer path = {0};
    target_add(&path, "/v1/groups/%s/members?serving=true", group);
    if (tag) target_add(&path, "&tag=%s", tag);
    targets->size = 0;
    bool listed = dns_feed_list(feed, target_text(&path), "members", dns_feed_add_member, targets, revision);
    buffer_free(&path);
    return listed;
}

static bool publish_name(struct dns_feed *feed, const char *group, const char *tag, uint64_t *revision)
{
    struct buffer targets = {0};
    bool listed = list_targets(feed, group, tag, &targets, revision);
    if (listed) dns_update_name(&feed->updates, group, tag, &targets);
    dns_feed_flush(feed);
    buffer_free(&targets);
    return listed;
}

static bool any_has_changed(json_t *members, const json_t *changed)
{
    for (void *at = json_object_iter(members); at; at = json_object_iter_next(members, at))
        if (json_object_get(changed, json_object_iter_key(at))) return true;
    return json_object_get(changed, ALL_MEMBERS);
}

/* Reads only the tags of the members that have changed, because every member may have a unique tag. */
static bool publish_tags(struct groups *groups, const char *group, const json_t *changed)
{
    struct buffer path = {0};
    json_t *tags = json_object(), *old = json_object_get(groups->published, group);
    target_add(&path, "/v1/groups/%s/members", group);
    bool listed = dns_feed_list(groups->feed, target_text(&path), "members", collect_tags, tags, NULL),
         done = listed;
    for (void *at = json_object_iter(tags); at && done; at = json_object_iter_next(tags, at)) {
        const char *tag = json_object_iter_key(at);
        if (any_has_changed(json_object_iter_value(at), changed) ||
            !json_equal(json_object_iter_value(at), json_object_get(old, tag)))
            done = publish_name(groups->feed, group, tag, NULL);
    }
    if (listed) {
        dns_feed_remove_tags(groups->feed, group, old, tags);
        json_object_set(groups->published, group, tags);
    }
    json_decref(tags);
    buffer_free(&path);
    return done;
}

static void remove_group(struct groups *groups, const char *group)
{
    dns_feed_remove_tags(groups->feed, group, json_object_get(groups->published, group), NULL);
    dns_update_name(&groups->feed->updates, group, NULL, NULL);
    dns_feed_flush(groups->feed);
    json_object_del(groups->revisions, group);
    json_object_del(groups->published, group); /* this may free `group` */
}

static bool publish_group(struct groups *groups, const char *group, const json_t *changed)
{
    struct dns_feed *feed = groups->feed;
    uint64_t revision = 0;
    if (publish_name(feed, group, NULL, &revision) && publish_tags(groups, group, changed)) {
        json_object_set_new(groups->revisions, group, json_integer((json_int_t)revision));
        return true;
    }
    if (feed->response.status != 404 && feed->response.status != 403) return false;
    remove_group(groups, group);
    return true;
}

/* The watch reports nothing while its node hangs, or when this client gains or loses the permission for a group. */
static void find_missed_changes(struct groups *groups)
{
    const char *name;
    json_t *versions = dns_feed_versions(groups->feed), *value;
    groups->relist_ms = dns_feed_relist_ms(json_object_size(groups->published));
    if (versions) {
        json_object_foreach(versions, name, value)
        {
            const json_t *known = json_object_get(groups->revisions, name);
            bool outdated = !known || json_integer_value(known) < json_integer_value(value);
            if (outdated && !json_object_get(groups->changed, name))
                add_to_set(groups->changed, name, ALL_MEMBERS);
        }
        json_object_foreach(groups->published, name, value)
        {
            if (!json_object_get(versions, name)) add_to_set(groups->changed, name, ALL_MEMBERS);
        }
    }
    json_decref(versions);
}

/* The poll hook of the watch. It reads one group at a time, so that events are still received and merged. */
static int publish_next(void *context)
{
    struct groups *groups = context;
    if (groups->listed && !groups->unread && boot_ms() >= groups->relist_ms) find_missed_changes(groups);
    void *next = json_object_iter(groups->changed);
    if (groups->listed && !next && boot_ms() >= groups->end_ms) return -1;
    if (!groups->listed || !next) return IDLE_POLL_MS;
    CHECK(groups->unread <= json_object_size(groups->changed));
    groups->failed = !publish_group(groups, json_object_iter_key(next), json_object_iter_value(next));
    dns_feed_flush(groups->feed);
    if (groups->failed) return -1;
    json_object_del(groups->changed, json_object_iter_key(next));
    if (groups->unread && --groups->unread == 0) dns_feed_confirm(groups->feed, UINT64_MAX);
    return 0;
}

static bool handle_event(void *context, json_t *event)
{
    struct groups *groups = context;
    const json_t *data = json_object_get(event, "data");
    const char *path = dns_feed_string(event, "path"), *member = dns_feed_string(data, "id");
    struct slice type = slice_text(dns_feed_string(event, "type"));
    if (*member || slice_is(type, "present")) {
        add_to_set(groups->changed, dns_feed_string(data, "group"), member);
    } else if ((slice_is(type, "set") || slice_is(type, "removed")) && strlen(path) > strlen(PREFIX)) {
        add_to_set(groups->changed, path + strlen(PREFIX), ALL_MEMBERS);
    } else if (slice_is(type, "bookmark") && !groups->listed) {
        groups->listed = true;
        groups->unread = json_object_size(groups->changed);
        if (!groups->unread) dns_feed_confirm(groups->feed, UINT64_MAX);
    }
    return !slice_is(type, "reset");
}

void dns_feed_groups(struct dns_feed *feed)
{
    struct groups groups = {
        .feed = feed, .published = json_object(), .changed = json_object(), .revisions = json_object()};
    struct response response = {0};
    struct client *watcher = cli_client(feed->args);
    if (!watcher) _exit(EXIT_NO_RESPONSE);
    for (;;) {
        dns_feed_discover(feed, watcher, groups.published);
        client_set_poll_hook(watcher, NULL, publish_next, &groups);
        groups.end_ms = boot_ms() + RETRY_DISCOVER_MS;
        /* The new watch will not mention the groups that were deleted in the meantime. */
        for (void *at = json_object_iter(groups.published); at;
             at = json_object_iter_next(groups.published, at))
            add_to_set(groups.changed, json_object_iter_key(at), ALL_MEMBERS);
        groups.listed = groups.failed = false;
        struct request request = {.target = "/v1/watch?initial=true&prefix=" PREFIX};
        events_read(watcher, &request, handle_event, &groups, &response);
        while (response.status == 403 && json_object_size(groups.published))
            remove_group(&groups, json_object_iter_key(json_object_iter(groups.published)));
        if (boot_ms() < groups.end_ms) dns_feed_back_off(feed, groups.failed ? &feed->response : &response);
    }
}
