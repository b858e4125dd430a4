#include "storage/progress.h"

#include "coord/activity.h"

#include <stdatomic.h>

static atomic_bool commit_stepped, other_stepped;
static atomic_uint commits;
static _Thread_local atomic_bool *stepped = &other_stepped;

/* The flag is read first, so that the threads do not compete for its cache line. */
void progress_step(void)
{
    activity_step();
    if (!atomic_load_explicit(stepped, memory_order_relaxed)) atomic_store(stepped, true);
}

void progress_ignore_thread(void)
{
    static atomic_bool ignored;
    stepped = &ignored;
}

void progress_commit_begin(void)
{
    stepped = &commit_stepped;
    progress_step();
    atomic_fetch_add(&commits, 1);
}

void progress_commit_end(void)
{
    progress_step();
    atomic_fetch_sub(&commits, 1);
    stepped = &other_stepped;
}

struct progress progress_take(void)
{
    bool committing = atomic_load(&commits) > 0;
    bool by_commit = atomic_exchange(&commit_stepped, false);
    bool by_other = atomic_exchange(&other_stepped, false);
    return (struct progress){.stepped = by_commit || by_other, .commit_stalled = committing && !by_commit};
}
