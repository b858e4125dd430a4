#include "coordd/cli/dns/feed.h"

#include "coordd/cli/http/events.h"

#include <unistd.h>

enum { DENIED_PAUSE_MS = 30000, RELIST_MS = 2000, RELIST_PER_OBJECT_MS = 50 };

static bool read_page(struct dns_feed *feed, const char *target, const char *cursor)
{
    struct buffer page = {0};
    buffer_add_text(&page, target);
    target_parameter(&page, "limit");
    buffer_add_text(&page, DNS_FEED_PAGE_SIZE);
    if (*cursor) target_add(&page, "&cursor=%s", cursor);
    struct request request = {.target = target_text(&page), .until_ms = boot_ms() + DNS_FEED_RETRY_MS};
    bool received = client_send(feed->client, &request, &feed->response);
    buffer_free(&page);
    return received;
}

bool dns_feed_continue_list(struct dns_feed *feed, const char *target, const char *field,
                            void (*on_item)(void *context, json_t *item), void *context, uint64_t *revision)
{
    if (revision) *revision = response_number(&feed->response, "revision");
    for (;;) {
        json_t *items = json_object_get(feed->response.json, field);
        if (!json_is_array(items)) return false;
        for (size_t i = 0; i < json_array_size(items); i++) on_item(context, json_array_get(items, i));
        const char *cursor = response_string(&feed->response, "cursor");
        if (!*cursor) return true;
        if (!read_page(feed, target, cursor)) return false;
    }
}

bool dns_feed_list(struct dns_feed *feed, const char *target, const char *field,
                   void (*on_item)(void *context, json_t *item), void *context, uint64_t *revision)
{
    return read_page(feed, target, "") &&
           dns_feed_continue_list(feed, target, field, on_item, context, revision);
}

static void collect_version(void *versions, json_t *group)
{
    json_object_set(versions, dns_feed_string(group, "group"), json_object_get(group, "version"));
}

json_t *dns_feed_versions(struct dns_feed *feed)
{
    json_t *versions = json_object();
    if (dns_feed_list(feed, "/v1/groups", "groups", collect_version, versions, NULL)) return versions;
    json_decref(versions);
    return NULL;
}

void dns_feed_add_member(void *targets, json_t *member)
{
    uint64_t weight = (uint64_t)json_integer_value(json_object_get(member, "weight"));
    /* A standby has the weight 0, but is listed only when it should receive traffic. */
    dns_update_add_target(targets, slice_text(dns_feed_string(member, "address")),
                          (uint16_t)larger(weight, 1));
}

void dns_feed_remove_tags(struct dns_feed *feed, const char *group, json_t *old, const json_t *kept)
{
    for (void *at = json_object_iter(old); at; at = json_object_iter_next(old, at))
        if (!json_object_get(kept, json_object_iter_key(at)))
            dns_update_name(&feed->updates, group, json_object_iter_key(at), NULL);
}

uint64_t dns_feed_relist_ms(size_t count)
{
    return boot_ms() + RELIST_MS + RELIST_PER_OBJECT_MS * count;
}

void dns_feed_flush(struct dns_feed *feed)
{
    for (struct slice rest = buffer_slice(&feed->updates); rest.size;) {
        ssize_t written = write(feed->pipe, rest.data, rest.size);
        if (written < 0) _exit(EXIT_NO_RESPONSE); /* the main process has exited */
        rest = slice_skip(rest, (size_t)written);
    }
    feed->updates.size = 0;
}

void dns_feed_confirm(struct dns_feed *feed, uint64_t until_ms)
{
    dns_update_validity(&feed->updates, until_ms);
    dns_feed_flush(feed);
    if (!feed->loaded || feed->pause_ms) cli_message(feed->args, "the %s are up to date", feed->subject);
    feed->loaded = true;
    feed->pause_ms = 0;
}

/* A 403 is not fatal, because a token may be meant for only the groups or only the elections. */
void dns_feed_back_off(struct dns_feed *feed, const struct response *response)
{
    if (cli_accept_new_cluster(feed->args, response)) feed->pause_ms = EVENTS_PAUSE_MS;
    bool fails_at_start =
        !feed->loaded && !feed->pause_ms && (response->permanent || response->status == 401);
    if (fails_at_start || (!feed->loaded && response_needs_upgrade(response)))
        _exit(cli_failed(feed->args, response));
    bool denied = response->status == 401 || response->status == 403;
    if (!feed->pause_ms || (denied && response->status != feed->reported_status)) {
        feed->reported_status = response->status;
        cli_message(feed->args, "cannot update the %s: %s; retrying", feed->subject,
                    response->status == 200 ? "the connection has ended" : response->reason);
    }
    feed->pause_ms = feed->pause_ms ? events_next_pause_ms(feed->pause_ms) : EVENTS_PAUSE_MS;
    client_pause(feed->client, boot_ms() + (response->status == 403 ? DENIED_PAUSE_MS : feed->pause_ms));
}
