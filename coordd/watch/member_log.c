#include "coordd/watch/member_log.h"

#include "base/memory.h"
#include "coord/primitive/group/transitions/group_event.h"

static void drop_oldest(struct member_log *log)
{
    struct member_change *oldest = log->ring[log->first++ % MEMBER_LOG_SIZE];
    log->complete_from = oldest->revision + 1;
    free(oldest);
}

static void append(struct member_log *log, struct member_change change)
{
    if (!log->ring) log->ring = memory_new(MEMBER_LOG_SIZE * sizeof(struct member_change *));
    if (log->end - log->first == MEMBER_LOG_SIZE) drop_oldest(log);
    struct member_change *kept = memory_new(sizeof *kept + change.group.size + change.id.size);
    uint8_t *bytes = (uint8_t *)(kept + 1);
    *kept = change;
    kept->group.data = memcpy(bytes, change.group.data, change.group.size);
    if (change.id.size) kept->id.data = memcpy(bytes + change.group.size, change.id.data, change.id.size);
    log->ring[log->end++ % MEMBER_LOG_SIZE] = kept;
}

bool member_log_add(struct member_log *log, uint64_t revision, const struct event *events)
{
    bool any = false;
    if (!log->complete_from) log->complete_from = revision;
    for (const struct event *event = events; event; event = event->link.next) {
        if (event->primitive != &group_primitive) continue;
        struct member_change change = {.revision = revision, .kind = event->kind->code};
        if (group_event_subject(event, &change.group, &change.id)) append(log, change);
        any = true;
    }
    return any;
}

void member_log_clear(struct member_log *log)
{
    while (log->first < log->end) drop_oldest(log);
    free(log->ring);
    *log = (struct member_log){.first = log->end + 1, .end = log->end + 1};
}
