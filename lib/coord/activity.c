#include "coord/activity.h"

#include "base/memory_alarm.h"

_Thread_local volatile struct thread_activity thread_activity;

void activity_begin(struct activity *activity)
{
    activity->outer = thread_activity.current;
    thread_activity.primitive = NULL;
    thread_activity.changed = true;
    thread_activity.current = activity;
    if (!activity->outer) memory_alarm_begin();
}

void activity_end(void)
{
    thread_activity.current = thread_activity.current->outer;
    if (!thread_activity.current) memory_alarm_end();
}

void activity_set_primitive(const char *name)
{
    thread_activity.primitive = name;
}

void activity_turn(void)
{
    thread_activity.turned = true;
}
