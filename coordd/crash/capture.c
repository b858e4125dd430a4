#include "coordd/crash/capture.h"

#include "coord/access/access.h"
#include "coord/activity.h"
#include "coord/txn/txn.h"

#include <stdio.h>
#include <unwind.h>

/* Adds the word to a list if it fits completely. */
static bool append(char *list, size_t size, const char *separator, const char *word)
{
    size_t used = strlen(list);
    if (used + strlen(separator) + strlen(word) >= size) return false;
    snprintf(list + used, size - used, "%s%s", used ? separator : "", word);
    return true;
}

static bool has_part(const struct crash_record *record, const char *name)
{
    for (struct slice rest = slice_text(record->parts); rest.size;)
        if (slice_is(slice_take_until(&rest, ','), name)) return true;
    return strcmp(record->operation, name) == 0;
}

static void add_parts(struct crash_record *record, const struct operation_item *item)
{
    const struct operation_item *part;
    for (size_t i = 0; (part = operation_part(item->operation, item->args, i)); i++) {
        if (!has_part(record, part->operation->name))
            append(record->parts, sizeof record->parts, ",", part->operation->name);
        add_parts(record, part);
    }
}

void capture_operation(struct crash_record *record)
{
    static const char *const kinds[] = {
        [ACTIVITY_ENTRY] = "entry", [ACTIVITY_READ] = "read", [ACTIVITY_RENEWAL] = "renewal"};
    const struct activity *activity = thread_activity.current;
    if (!activity) return;
    snprintf(record->during, sizeof record->during, "%s", kinds[activity->kind]);
    if (activity->kind == ACTIVITY_ENTRY) {
        record->index = activity->apply->index;
        record->term = activity->apply->term;
    }
    if (thread_activity.primitive)
        snprintf(record->primitive, sizeof record->primitive, "%s", thread_activity.primitive);
    struct operation_item item = {activity->operation, (void *)activity->args};
    if (item.operation == operation_guarded) item = *operation_part(item.operation, item.args, 0);
    snprintf(record->operation, sizeof record->operation, "%s", item.operation->name);
    add_parts(record, &item);
}

void capture_caller(struct crash_record *record)
{
    const struct activity *activity = thread_activity.current;
    if (!activity) return;
    const struct apply *apply = activity->apply;
    const struct caller *caller = apply->caller ? apply->caller : activity->caller;
    if (!caller) return;
    struct slice name = caller->kind == CALLER_NOBODY ? SLICE(ACCESS_ANONYMOUS) : SLICE("unidentified");
    if (apply->identity && apply->identity->name.size) name = apply->identity->name;
    snprintf(record->caller, sizeof record->caller, "%.*s", SLICE_ARGS(name));
    if (activity->address.size)
        snprintf(record->caller, sizeof record->caller, "%.*s at %.*s", SLICE_ARGS(name),
                 SLICE_ARGS(activity->address));
}

/* The linker defines the bounds of the program's code. */
extern const char __executable_start[], etext[];

/* Frames in shared libraries are omitted, because their addresses mean nothing on another machine. */
static _Unwind_Reason_Code add_frame(struct _Unwind_Context *context, void *argument)
{
    struct crash_record *record = argument;
    int interrupted = 0;
    char word[24];
    uintptr_t address = _Unwind_GetIPInfo(context, &interrupted), start = (uintptr_t)__executable_start;
    if (interrupted)
        record->stack[0] = 0; /* The earlier frames belong to the signal handler. */
    else
        address--; /* A return address may belong to the line after the call. */
    if (address < start || address >= (uintptr_t)etext) return _URC_NO_REASON;
    snprintf(word, sizeof word, "0x%lx", (unsigned long)(address - start));
    return append(record->stack, sizeof record->stack, " ", word) ? _URC_NO_REASON : _URC_END_OF_STACK;
}

/* backtrace(3) would load a shared library, which the static program cannot do. */
void capture_stack(struct crash_record *record)
{
    _Unwind_Backtrace(add_frame, record);
}
