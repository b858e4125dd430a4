/* Searches the history for a change of the object that a long poll reads, in bounded steps. A call records its
 * progress in `unchanged_through`. The polls of one object share theirs, so a crowd reads each revision once. */
#ifndef COORDD_WATCH_POLL_SEARCH_H
#define COORDD_WATCH_POLL_SEARCH_H

#include <stdbool.h>

struct call;
struct watches;

/* An object also counts as changed if the history may have dropped one of its events. */
enum poll_finding { POLL_CHANGED, POLL_UNCHANGED, POLL_UNDECIDED };

enum poll_finding poll_search(struct watches *watches, struct call *call);
/* Returns false if the rest of the search is long and many others are due, because it would delay the polls that a
 * change has woken. The client then gets the current state, and with it a recent revision for its next poll. */
bool poll_search_may_continue(const struct watches *watches, const struct call *call);

#endif
