#include "coord/activity.h"

_Thread_local volatile struct thread_activity thread_activity;

void activity_begin(struct activity *activity)
{
    activity->outer = thread_activity.current;
    thread_activity.primitive = NULL;
    thread_activity.changed = true;
    thread_activity.current = activity;
}

void activity_end(void)
{
    thread_activity.current = thread_activity.current->outer;
}

void activity_set_primitive(const char *name)
{
    thread_activity.primitive = name;
}

void activity_turn(void)
{
    thread_activity.turned = true;
}
