/* What the current thread is doing, for the record of a crash and the detection of endless loops (coordd/crash).
 * Only that thread's signal handlers read this, so it cannot affect the result of an operation. */
#ifndef COORDD_COORD_ACTIVITY_H
#define COORDD_COORD_ACTIVITY_H

#include "base/slice.h"

enum activity_kind { ACTIVITY_ENTRY, ACTIVITY_READ, ACTIVITY_RENEWAL };

struct activity {
    enum activity_kind kind;
    const struct apply *apply;
    const struct operation *operation;
    const void *args;
    const struct caller *caller; /* Optional, for a command that does not carry its caller. */
    struct slice address;        /* The address of the client, if it is connected to this node. */
    struct activity *outer;
};

/* The signal handler clears the flags. */
struct thread_activity {
    struct activity *current;
    const char *primitive;
    bool turned, changed, stepped;
};
extern _Thread_local volatile struct thread_activity thread_activity;

/* The activity must stay valid until activity_end. */
void activity_begin(struct activity *activity);
void activity_end(void);
/* Notes that the current entry is about to run a timer or deferred work of this primitive. */
void activity_set_primitive(const char *name);
/* An event loop calls this in each iteration. */
void activity_turn(void);

/* Reports a finished step of long work. Within an activity it does not count as progress. */
static inline void activity_step(void)
{
    thread_activity.stepped = true;
}

#endif
