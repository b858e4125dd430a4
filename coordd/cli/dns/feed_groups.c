/* Follows all groups where /v1/discover is not available. A watch reports which have changed, and the cluster is asked
 * which of their members may receive traffic. It ranks the members of each tag separately. */
#include "coordd/cli/dns/feed.h"

#include "base/check.h"
#include "coordd/cli/http/events.h"
#include "coordd/cli/http/read_queue.h"

#include <stdlib.h>
#include <unistd.h>

#define PREFIX "/groups/"
#define ALL_MEMBERS "" /* not a valid ID */

enum { IDLE_POLL_MS = 500, RETRY_DISCOVER_MS = 600000, ROUND_GROUPS = 50 };

/* A set is a JSON object whose values are ignored. */
struct groups {
    struct dns_feed *feed;
    struct read_queue reads;
    json_t *published;  /* for each group and each of its tags, the set of members with that tag */
    json_t *changed;    /* for each group that must be read again, the set of changed members; oldest first */
    json_t *revisions;  /* for each published group, the revision of its members when they were read */
    uint64_t relist_ms; /* when to look for missed changes next */
    uint64_t end_ms;    /* when to try /v1/discover again */
    bool listed;        /* the watch has reported all existing groups */
    size_t unread;      /* how many of those have yet to be read */
    bool failed;        /* a read has failed */
};

/* A list of members. */
struct selection {
    const char *group, *tag; /* `tag` may be NULL */
    bool serving;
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

static void request_members(struct groups *groups, struct selection selection)
{
    read_queue_add(&groups->reads, (struct queued_read){"group.members",
                                                        slice_text(selection.group),
                                                        {{"serving", selection.serving ? "true" : NULL},
                                                         {"tag", selection.tag},
                                                         {"limit", DNS_FEED_PAGE_SIZE}}});
}

/* Like dns_feed_list, for the oldest selection that has been requested. */
static bool list_members(struct groups *groups, struct selection selection,
                         void (*on_member)(void *context, json_t *member), void *context, uint64_t *revision)
{
    struct dns_feed *feed = groups->feed;
    struct buffer target = {0};
    target_add(&target, "/v1/groups/%s/members", selection.group);
    if (selection.serving) target_add(&target, "?serving=true");
    if (selection.tag) target_add(&target, "&tag=%s", selection.tag);
    bool listed = read_queue_next(&groups->reads, feed->client, &feed->response) &&
                  dns_feed_continue_list(feed, target_text(&target), "members", on_member, context, revision);
    buffer_free(&target);
    return listed;
}

static bool publish_name(struct groups *groups, struct selection name, uint64_t *revision)
{
    struct buffer targets = {0};
    bool listed = list_members(groups, name, dns_feed_add_member, &targets, revision);
    if (listed) dns_update_name(&groups->feed->updates, name.group, name.tag, &targets);
    dns_feed_flush(groups->feed);
    buffer_free(&targets);
    return listed;
}

static bool any_has_changed(json_t *members, const json_t *changed)
{
    for (void *at = json_object_iter(members); at; at = json_object_iter_next(members, at))
        if (json_object_get(changed, json_object_iter_key(at))) return true;
    return json_object_get(changed, ALL_MEMBERS);
}

/* Adds only the tags of the members that have changed to the group's set in `outdated`, because every member may have a
 * unique tag. */
static bool update_tags(struct groups *groups, const char *group, json_t *outdated, uint64_t *revision)
{
    json_t *tags = json_object(), *old = json_object_get(groups->published, group);
    bool listed = list_members(groups, (struct selection){.group = group}, collect_tags, tags, revision);
    for (void *at = json_object_iter(tags); at && listed; at = json_object_iter_next(tags, at)) {
        const char *tag = json_object_iter_key(at);
        if (any_has_changed(json_object_iter_value(at), json_object_get(groups->changed, group)) ||
            !json_equal(json_object_iter_value(at), json_object_get(old, tag)))
            add_to_set(outdated, group, tag);
    }
    if (listed) {
        dns_feed_remove_tags(groups->feed, group, old, tags);
        json_object_set(groups->published, group, tags);
    }
    json_decref(tags);
    return listed;
}

static void remove_group(struct groups *groups, const char *group)
{
    dns_feed_remove_tags(groups->feed, group, json_object_get(groups->published, group), NULL);
    dns_update_name(&groups->feed->updates, group, NULL, NULL);
    dns_feed_flush(groups->feed);
    json_object_del(groups->revisions, group);
    json_object_del(groups->published, group); /* this may free `group` */
}

/* Call this after a read has failed. Returns whether the group was deleted or may no longer be read. */
static bool remove_if_gone(struct groups *groups, const char *group)
{
    long status = groups->feed->response.status;
    if (status != 404 && status != 403) return false;
    remove_group(groups, group);
    return true;
}

/* Takes both of the group's responses, even if the first shows that it is gone. */
static bool publish_group(struct groups *groups, const char *group, json_t *outdated)
{
    uint64_t of_name = 0, of_tags = 0;
    if (!publish_name(groups, (struct selection){.group = group, .serving = true}, &of_name) &&
        !remove_if_gone(groups, group))
        return false;
    if (!update_tags(groups, group, outdated, &of_tags)) return remove_if_gone(groups, group);
    json_object_set_new(groups->revisions, group, json_integer((json_int_t)lesser(of_name, of_tags)));
    return true;
}

static bool publish_tags(struct groups *groups, json_t *outdated)
{
    const char *group, *tag;
    json_t *tags, *value;
    json_object_foreach(outdated, group, tags)
    {
        json_object_foreach(tags, tag, value) request_members(groups, (struct selection){group, tag, true});
    }
    json_object_foreach(outdated, group, tags)
    {
        json_object_foreach(tags, tag, value)
        {
            if (!json_object_get(groups->published, group))
                read_queue_skip(&groups->reads);
            else if (!publish_name(groups, (struct selection){group, tag, true}, NULL) &&
                     !remove_if_gone(groups, group))
                return false;
        }
    }
    return true;
}

/* Publishes the groups that have waited longest. Returns their number, or 0 on failure. */
static size_t publish_changed(struct groups *groups)
{
    const char *names[ROUND_GROUPS];
    size_t count = 0, max = read_queue_batches(&groups->reads) ? ROUND_GROUPS : 1;
    for (void *at = json_object_iter(groups->changed); at && count < max;
         at = json_object_iter_next(groups->changed, at)) {
        const char *group = names[count++] = json_object_iter_key(at);
        request_members(groups, (struct selection){.group = group, .serving = true});
        request_members(groups, (struct selection){.group = group});
    }
    json_t *outdated = json_object();
    bool done = true;
    for (size_t i = 0; i < count && done; i++) done = publish_group(groups, names[i], outdated);
    done = done && publish_tags(groups, outdated);
    json_decref(outdated);
    dns_feed_flush(groups->feed);
    return done ? count : 0;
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

/* The poll hook of the watch. It reads only some groups at a time, so that events are still received and merged. */
static int publish_next(void *context)
{
    struct groups *groups = context;
    if (groups->listed && !groups->unread && boot_ms() >= groups->relist_ms) find_missed_changes(groups);
    void *next = json_object_iter(groups->changed);
    if (groups->listed && !next && boot_ms() >= groups->end_ms) return -1;
    if (!groups->listed || !next) return IDLE_POLL_MS;
    CHECK(groups->unread <= json_object_size(groups->changed));
    size_t count = publish_changed(groups);
    groups->failed = !count;
    if (groups->failed) return -1;
    for (; count; count--) {
        json_object_del(groups->changed, json_object_iter_key(json_object_iter(groups->changed)));
        if (groups->unread && --groups->unread == 0) dns_feed_confirm(groups->feed, UINT64_MAX);
    }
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
        groups.reads.retry_ms = DNS_FEED_RETRY_MS;
        struct request request = {.target = "/v1/watch?initial=true&prefix=" PREFIX};
        events_read(watcher, &request, handle_event, &groups, &response);
        read_queue_free(&groups.reads);
        while (response.status == 403 && json_object_size(groups.published))
            remove_group(&groups, json_object_iter_key(json_object_iter(groups.published)));
        if (boot_ms() < groups.end_ms) dns_feed_back_off(feed, groups.failed ? &feed->response : &response);
    }
}
