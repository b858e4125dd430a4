/* The settings of a queue with their defaults, and the arguments of the operations that change them. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_SETTINGS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_SETTINGS_H

#include "coord/primitive/queue/queue.h"

struct queue_name_args {
    struct slice queue;
};

struct queue_put_args {
    struct slice queue;
    struct queue_config config;
    uint64_t paused, draining; /* 1 is false, 2 is true, and 0 keeps the current value. */
    uint64_t if_match, given;
    bool default_retain_max, default_retain_done, default_retain_cancelled, default_retain_dead;
};

extern const struct record queue_config_record, queue_put_record, queue_patch_record, queue_name_record;

extern const struct queue_config queue_config_default;

#endif
