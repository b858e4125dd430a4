/* Encodes the entries of an up-to-date roster as the events of group.discover. */
#ifndef COORDD_WATCH_ROSTER_EVENTS_H
#define COORDD_WATCH_ROSTER_EVENTS_H

#include "coordd/watch/roster.h"
#include "coordd/watch/watch_internal.h"

struct roster_writer {
    const struct watches *watches;
    const struct roster *roster;
    struct apply *apply;
    enum stream_form form;
    struct buffer text;
};

/* Writes the event that makes a client discard its copy. */
void roster_write_list(struct roster_writer *writer);
void roster_write_entry(struct roster_writer *writer, const struct roster_entry *entry);
/* Writes about `max_bytes` of the reports after `position`, and returns the new position. The loads after 0 start with
 * a reset. */
uint64_t roster_write_reports(struct roster_writer *writer, enum report_kind kind, uint64_t position,
                              size_t max_bytes);

#endif
