/* Remembers which members and groups the latest entries have changed. Unlike the event history, it has nothing
 * else, so reading it costs the same however much else is written. A zeroed log is empty. */
#ifndef COORDD_WATCH_MEMBER_LOG_H
#define COORDD_WATCH_MEMBER_LOG_H

#include "coord/event.h"

enum { MEMBER_LOG_SIZE = 16384 };

struct member_change {
    uint64_t revision;
    uint8_t kind;           /* an enum group_event */
    struct slice group, id; /* `id` is empty for a change of the group itself. */
};

struct member_log {
    struct member_change **ring;
    uint64_t first, end;    /* the positions of the oldest change and of the next one */
    uint64_t complete_from; /* It has all changes of this revision and later ones. 0: it has seen no entry. */
};

/* Returns true if any event concerns a group, even if it changes no member. */
bool member_log_add(struct member_log *log, uint64_t revision, const struct event *events);
/* Frees all changes. Every earlier position, including `end`, is then before `first`. */
void member_log_clear(struct member_log *log);

static inline const struct member_change *member_log_at(const struct member_log *log, uint64_t position)
{
    return log->ring[position % MEMBER_LOG_SIZE];
}

#endif
