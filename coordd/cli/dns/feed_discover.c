/* Keeps a copy of all groups from /v1/discover, and ranks the members of each group and each tag. */
#include "coordd/cli/dns/feed.h"

#include "coord/primitive/group/rows/ranking.h"
#include "coordd/cli/http/events.h"

enum { IDLE_POLL_MS = 500, PUBLISH_MS = 100, CONNECT_MS = 2000, OVERDUE_MS = 1000 };

/* The JSON objects are indexed by group. */
struct copy {
    struct dns_feed *feed;
    json_t *published; /* an object whose keys are the tags in the zone */
    json_t *panics;    /* the panic threshold of each existing group */
    json_t *members;   /* the members by their IDs */
    json_t *changed;   /* the groups that must be published again */
    json_t *awaited;   /* the latest list of the groups' versions, if the stream had not reached it */
    uint64_t revision; /* of the last bookmark, or 0 if a new stream must start with a list */
    uint64_t relist_ms, publish_ms;
    bool complete; /* The last event was a bookmark. */
    bool started;  /* This stream has sent a bookmark. */
    bool rejected; /* The node ended the stream before that. */
};

static json_t *object_at(json_t *parent, const char *name)
{
    if (!json_object_get(parent, name)) json_object_set_new(parent, name, json_object());
    return json_object_get(parent, name);
}

/* --- publishing --- */

static enum standing standing_of(const json_t *member)
{
    const char *name = dns_feed_string(member, "standing");
    enum standing standing = STANDING_FIT;
    while (standing < STANDING_EXCLUDED && strcmp(name, standing_choices[standing]) != 0) standing++;
    return standing;
}

static void publish_name(struct copy *copy, const char *group, const char *tag, json_t *members)
{
    struct census census = {0};
    struct buffer targets = {0};
    for (void *at = json_object_iter(members); at; at = json_object_iter_next(members, at))
        census.of[standing_of(json_object_iter_value(at))]++;
    unsigned serving =
        census_serving(&census, (uint64_t)json_integer_value(json_object_get(copy->panics, group)));
    for (void *at = json_object_iter(members); at; at = json_object_iter_next(members, at))
        if (serving & standing_bit(standing_of(json_object_iter_value(at))))
            dns_feed_add_member(&targets, json_object_iter_value(at));
    dns_update_name(&copy->feed->updates, group, tag, &targets);
    buffer_free(&targets);
}

static json_t *members_by_tag(json_t *members)
{
    json_t *tags = json_object();
    for (void *at = json_object_iter(members); at; at = json_object_iter_next(members, at)) {
        json_t *member = json_object_iter_value(at), *list = json_object_get(member, "tags");
        for (size_t i = 0; i < json_array_size(list); i++) {
            const char *tag = json_string_value(json_array_get(list, i));
            if (tag && dns_name_append(&(struct dns_name){0}, slice_text(tag)))
                json_object_set(object_at(tags, tag), json_object_iter_key(at), member);
        }
    }
    return tags;
}

static void publish_group(struct copy *copy, const char *group)
{
    json_t *members = json_object_get(copy->members, group), *tags = members_by_tag(members);
    dns_feed_remove_tags(copy->feed, group, json_object_get(copy->published, group), tags);
    for (void *at = json_object_iter(tags); at; at = json_object_iter_next(tags, at))
        publish_name(copy, group, json_object_iter_key(at), json_object_iter_value(at));
    if (json_object_get(copy->panics, group)) {
        publish_name(copy, group, NULL, members);
        json_object_set(copy->published, group, tags);
    } else {
        dns_update_name(&copy->feed->updates, group, NULL, NULL);
        json_object_del(copy->published, group);
        json_object_del(copy->members, group);
    }
    json_decref(tags);
}

static void publish(struct copy *copy)
{
    for (void *at = json_object_iter(copy->changed); at; at = json_object_iter_next(copy->changed, at))
        publish_group(copy, json_object_iter_key(at));
    json_object_clear(copy->changed);
    dns_feed_flush(copy->feed);
    copy->publish_ms = boot_ms() + PUBLISH_MS;
}

/* --- missed changes --- */

/* Whether both lists have a group that the copy lacks, or both lack one that it has. */
static bool has_wrong_groups(const struct copy *copy, json_t *earlier, const json_t *later)
{
    for (void *at = json_object_iter(earlier); at; at = json_object_iter_next(earlier, at)) {
        const char *group = json_object_iter_key(at);
        if (json_object_get(later, group) && !json_object_get(copy->panics, group)) return true;
    }
    for (void *at = json_object_iter(copy->panics); at; at = json_object_iter_next(copy->panics, at)) {
        const char *group = json_object_iter_key(at);
        if (!json_object_get(earlier, group) && !json_object_get(later, group)) return true;
    }
    return false;
}

static bool is_behind(const struct copy *copy, json_t *versions)
{
    for (void *at = json_object_iter(versions); at; at = json_object_iter_next(versions, at))
        if ((uint64_t)json_integer_value(json_object_iter_value(at)) > copy->revision) return true;
    return false;
}

/* A stream reports nothing while its node hangs or is partitioned. */
static bool has_missed_changes(struct copy *copy)
{
    json_t *earlier = copy->awaited, *versions = dns_feed_versions(copy->feed);
    bool wrong = earlier && versions && has_wrong_groups(copy, earlier, versions);
    bool missed = wrong || copy->feed->response.other_cluster || is_behind(copy, earlier);
    bool awaits =
        !earlier && versions && (is_behind(copy, versions) || has_wrong_groups(copy, versions, versions));
    if (wrong) copy->revision = 0;
    copy->awaited = awaits ? json_incref(versions) : NULL;
    copy->relist_ms = awaits ? boot_ms() + OVERDUE_MS : dns_feed_relist_ms(json_object_size(copy->panics));
    json_decref(earlier);
    json_decref(versions);
    return missed;
}

/* --- the stream --- */

static int poll_hook(void *context)
{
    struct copy *copy = context;
    if (!copy->complete) return IDLE_POLL_MS;
    publish(copy);
    return boot_ms() >= copy->relist_ms && has_missed_changes(copy) ? -1 : IDLE_POLL_MS;
}

/* The poll hook normally publishes, so that the changes of a burst share that work. */
static void handle_bookmark(struct copy *copy, const json_t *event)
{
    copy->revision = (uint64_t)json_integer_value(json_object_get(event, "revision"));
    if (!copy->started || boot_ms() >= copy->publish_ms) publish(copy);
    if (!copy->started) dns_feed_confirm(copy->feed, UINT64_MAX);
    copy->started = true;
}

static bool handle_event(void *context, json_t *event)
{
    struct copy *copy = context;
    json_t *data = json_object_get(event, "data");
    const char *group = dns_feed_string(data, "group"), *id = dns_feed_string(data, "id");
    struct slice type = slice_text(dns_feed_string(event, "type"));
    if (slice_is(type, "end")) {
        copy->rejected = !copy->started;
        return false;
    }
    if (*group) json_object_set_new(copy->changed, group, json_true());
    copy->complete = slice_is(type, "bookmark");
    if (copy->complete) {
        handle_bookmark(copy, event);
    } else if (slice_is(type, "list")) {
        copy->revision = 0;
        json_object_update(copy->changed, copy->published);
        json_object_clear(copy->panics);
        json_object_clear(copy->members);
    } else if (slice_is(type, "group")) {
        json_object_set(copy->panics, group, json_object_get(data, "panic"));
    } else if (slice_is(type, "member")) {
        json_object_set(object_at(copy->members, group), id, data);
    } else if (slice_is(type, "withdrawn")) {
        json_object_del(*id ? json_object_get(copy->members, group) : copy->panics, *id ? id : group);
    }
    return true;
}

static bool can_list_groups(struct dns_feed *feed)
{
    json_t *versions = dns_feed_versions(feed);
    bool listed = versions;
    json_decref(versions);
    return listed;
}

static bool is_rejected(const struct copy *copy, const struct response *response)
{
    if (response->other_cluster || strcmp(response_string(response, "code"), "min_revision_ahead") == 0)
        return false;
    return copy->rejected || response->misdirected ||
           (response->status / 100 == 4 && response->status != 429);
}

/* Also returns if two streams in a row fail to start although the cluster responds after each of them. */
void dns_feed_discover(struct dns_feed *feed, struct client *watcher, json_t *published)
{
    struct copy copy = {.feed = feed,
                        .published = published,
                        .panics = json_object(),
                        .members = json_object(),
                        .changed = json_object()};
    struct response response = {0};
    client_set_poll_hook(watcher, NULL, poll_hook, &copy);
    for (unsigned failures = 0;;) {
        char target[64];
        snprintf(target, sizeof target, "/v1/discover?since=%llu", (unsigned long long)copy.revision);
        struct request request = {.target = target, .until_ms = boot_ms() + CONNECT_MS};
        events_read(watcher, &request, handle_event, &copy, &response);
        if (copy.complete) publish(&copy);
        if (is_rejected(&copy, &response)) break;
        failures = !copy.started && can_list_groups(feed) ? failures + 1 : 0;
        if (failures == 2) break;
        if (!copy.started) copy.revision = 0; /* The cluster may have been replaced. */
        copy.started = copy.complete = false;
        dns_feed_back_off(feed, &response);
    }
    client_set_poll_hook(watcher, NULL, NULL, NULL);
    response_free(&response);
    json_decref(copy.panics);
    json_decref(copy.members);
    json_decref(copy.changed);
    json_decref(copy.awaited);
}
