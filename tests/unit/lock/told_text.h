/* All that an entry told, as bytes: two replicas must say the same. */
#ifndef COORDD_TESTS_UNIT_LOCK_TOLD_TEXT_H
#define COORDD_TESTS_UNIT_LOCK_TOLD_TEXT_H

#include "base/buffer.h"
#include "base/json.h"
#include "coord/apply.h"
#include "coord/event.h"
#include "coord/codec/record.h"

static inline void tell_record(struct buffer *told, const struct record *shape, const void *data)
{
    if (!shape) return;
    record_encode(shape, data, told);
    record_json(shape, data, &(struct json){told, false});
}

static inline void tell_answers(struct buffer *told, const struct answer *answers)
{
    for (const struct answer *answer = answers; answer; answer = answer->link.next) {
        buffer_printf(told, "\n%llu %d %d %s ", (unsigned long long)answer->to_index, (int)answer->outcome,
                      answer->replayed, answer->shape ? answer->shape->name : "-");
        tell_record(told, answer->shape, answer->data);
        buffer_add_slice(told, answer->detail);
    }
}

static inline void tell_events(struct buffer *told, const struct event *events)
{
    for (const struct event *event = events; event; event = event->link.next) {
        buffer_printf(told, "\n%llu %llu %s %.*s ", (unsigned long long)event->revision,
                      (unsigned long long)event->time_ms, event->kind->name, SLICE_ARGS(event->path));
        tell_record(told, event->shape, event->data);
    }
}

#endif
