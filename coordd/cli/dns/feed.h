/* What the two processes that follow the cluster for `coordd dns` have in common. */
#ifndef COORDD_CLI_DNS_FEED_H
#define COORDD_CLI_DNS_FEED_H

#include "coordd/cli/cli_args.h"
#include "coordd/cli/dns/zone.h"

#include <jansson.h>

#define DNS_FEED_PAGE_SIZE "1000"
enum { DNS_FEED_RETRY_MS = 2000 };

struct dns_feed {
    struct cli_args *args;
    const char *subject; /* for messages, such as "groups" */
    struct client *client;
    int pipe;
    struct buffer updates;    /* not yet written to the pipe */
    struct response response; /* to the last request */
    bool loaded;              /* the zone has been complete at least once */
    uint64_t pause_ms;        /* after the last failure; 0 while the feed works */
    long reported_status;     /* of the last failure that was reported */
};

/* Requests all pages of a list, and passes each item of the array `field` to `on_item`. If `revision` is not NULL, it
 * receives the revision of the first page. Returns false on failure, with the cause in feed->response. */
bool dns_feed_list(struct dns_feed *feed, const char *target, const char *field,
                   void (*on_item)(void *context, json_t *item), void *context, uint64_t *revision);
/* Like dns_feed_list, if feed->response already holds the first page. */
bool dns_feed_continue_list(struct dns_feed *feed, const char *target, const char *field,
                            void (*on_item)(void *context, json_t *item), void *context, uint64_t *revision);
/* Returns an object with the version of each group, or NULL on failure. */
json_t *dns_feed_versions(struct dns_feed *feed);
/* Appends a member to the struct buffer `targets`, for dns_update_name. */
void dns_feed_add_member(void *targets, json_t *member);
/* Removes the tags that are keys of `old` but not of `kept`. Either may be NULL. */
void dns_feed_remove_tags(struct dns_feed *feed, const char *group, json_t *old, const json_t *kept);
/* Returns the boot_ms time at which to list a zone of `count` objects again, even if no change is reported. A change of
 * this client's permissions never is. */
uint64_t dns_feed_relist_ms(size_t count);
/* Writes feed->updates to the pipe. */
void dns_feed_flush(struct dns_feed *feed);
/* Reports that the zone is complete, and may be served until the boot_ms time `until_ms`. */
void dns_feed_confirm(struct dns_feed *feed, uint64_t until_ms);
/* Reports a failure once, and pauses. It ends the process if the feed has never worked and retrying cannot help.
 * After response->other_cluster, the caller must start again with a list. */
void dns_feed_back_off(struct dns_feed *feed, const struct response *response);

/* Returns a string field, or "" if it is missing or has a different type. */
static inline const char *dns_feed_string(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text ? text : "";
}

/* Follows the groups until the cluster rejects /v1/discover. For each group in the zone, `published` has an object whose
 * keys are its tags. */
void dns_feed_discover(struct dns_feed *feed, struct client *watcher, json_t *published);
_Noreturn void dns_feed_groups(struct dns_feed *feed);
_Noreturn void dns_feed_leaders(struct dns_feed *feed);

#endif
