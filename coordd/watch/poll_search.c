/* See poll_search.h. */
#include "coordd/watch/poll_search.h"

#include "base/blake2b.h"
#include "base/min_max.h"
#include "coordd/watch/watch_internal.h"

enum {
    STEP_REVISIONS = 256,
    STEP_EVENTS = 100000,
    LAST_STEP_REVISIONS = 16384 /* It covers the writes during the read round that ends a wait. */
};

/* Advances `through` over the revisions that have no event in the scope. */
static enum poll_finding read_history(const struct watches_view *view, const struct watch_scope *scope,
                                      size_t revisions, uint64_t *through)
{
    struct event_cursor cursor;
    size_t events = 0;
    while (*through < view->applied && event_cursor_after(&cursor, view->rows, *through)) {
        if (!revisions-- || events >= STEP_EVENTS) return POLL_UNDECIDED;
        for (; event_cursor_next(&cursor); events++)
            if (watch_scope_holds(scope, cursor.event.path)) return POLL_CHANGED;
        *through = cursor.event.revision;
    }
    *through = view->applied;
    return POLL_UNCHANGED;
}

static enum poll_finding search(struct watches *watches, struct call_work *work,
                                const struct watch_scope *scope)
{
    const struct watches_view *view = &watches->view;
    uint64_t at = larger(work->since, work->unchanged_through);
    if (!history_is_complete(view->rows, scope->path, scope->prefix, at)) return POLL_CHANGED;
    /* A poll of one object may have passed events that left the object's revision unchanged. */
    struct quiet_range found = {blake2b_number(scope->path) ^ scope->prefix, scope->prefix ? work->since : at,
                                at};
    struct quiet_range *known = &watches->quiet[found.scope % QUIET_RANGES];
    if (known->scope == found.scope && known->after <= at && found.after <= known->through) {
        found.after = lesser(found.after, known->after);
        found.through = larger(at, known->through);
    }
    bool is_last = work->wait_expired && view->applied <= found.through + LAST_STEP_REVISIONS;
    enum poll_finding finding =
        read_history(view, scope, is_last ? LAST_STEP_REVISIONS : STEP_REVISIONS, &found.through);
    work->unchanged_through = found.through;
    if (found.after < found.through) *known = found;
    return finding;
}

enum poll_finding poll_search(struct watches *watches, struct call *call)
{
    struct watch_request request = {0};
    struct arena arena = {0};
    watch_object(&request, &arena, call->work.operation, call->work.args);
    enum poll_finding finding = search(watches, &call->work, &request.scopes[0]);
    arena_free(&arena);
    return finding;
}

bool poll_search_may_continue(const struct watches *watches, const struct call *call)
{
    enum { CROWD = 256 };
    size_t count = 0;
    if (watches->view.applied <= call->work.unchanged_through + LAST_STEP_REVISIONS) return true;
    CHAIN_EACH (waiter, &watches->woken, of_woken)
        if (++count == CROWD) return false;
    return true;
}
