/* The streams of group.discover. README.md explains the design. */
#ifndef COORDD_WATCH_DISCOVERY_H
#define COORDD_WATCH_DISCOVERY_H

#include "coordd/watch/watch_internal.h"

struct discovery *discovery_new(void);
/* All watchers must have been freed. */
void discovery_free(struct discovery *discovery);

void discovery_open(struct watches *watches, struct call *call, const struct watch_request *request);
/* Call this before the watcher is freed. */
void discovery_close(struct watches *watches, struct watcher *watcher);
/* Whether the watcher's reader may still read what it has selected. */
bool discovery_is_permitted(const struct watcher *watcher);
/* Schedules a bookmark, which follows any changes that the watcher lacks. */
void discovery_wake(struct watches *watches, struct watcher *watcher);

void discovery_applied(struct discovery *discovery, uint64_t revision, const struct event *events);
/* Call this when a snapshot has replaced the rows. */
void discovery_switched(struct discovery *discovery);
void discovery_access_changed(struct watches *watches);
bool discovery_pending(const struct watches *watches);
void discovery_step(struct watches *watches);

#endif
