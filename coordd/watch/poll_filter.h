/* Keeps the long poll of a filtered list or of a task group waiting through changes that its filter excludes. */
#ifndef COORDD_WATCH_POLL_FILTER_H
#define COORDD_WATCH_POLL_FILTER_H

#include "coord/apply.h"
#include "coord/watch/watch.h"

struct call;
struct watches;

/* Returns true if the call is a long poll of a list with an argument other than its path, `prefix` and `limit`. */
bool poll_is_filtered(const struct call *call);
/* Returns a cryptographic hash of the list in this response. Returns 0 for an error, and for a list with further pages,
 * whose client may wait for a change of any page. */
uint64_t poll_digest(const struct call *call, const struct answer *answer);

/* Every member of a group may poll its own shards. Those polls wait under a path of that member, which no event has.
 * Returns false for any other call. */
bool poll_member_scope(struct call *call, struct watch_scope *scope);
/* Wakes them if an event concerns their member. */
void polls_shards_changed(struct watches *watches, struct arena *arena, const struct event *events);

/* A poll of a task group waits under the group's path, although the events of its tasks have other paths. */
bool poll_is_of_task_group(const struct call *call);
/* Adds the path of the queue, whose settings and deletion concern all of its groups. */
void poll_add_queue_scope(struct call *call, struct watch_request *request);
void polls_task_groups_changed(struct watches *watches, struct arena *arena, const struct event *events);

#endif
