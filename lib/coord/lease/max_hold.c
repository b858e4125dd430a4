#include "coord/lease/max_hold.h"

uint64_t max_hold_start(struct apply *apply, uint64_t max_hold_ms, uint64_t implicit_lease)
{
    if (!max_hold_ms) return 0;
    uint64_t timer = lease_start(apply, LEASE_DELAY, max_hold_ms, SLICE("max-hold"), slice_of(NULL, 0));
    if (implicit_lease) lease_set_max_hold_timer(apply, implicit_lease, timer);
    return timer;
}

/* An implicit lease outlives its grant and the timer if the client has attached something else to it. */
uint64_t max_hold_timer_of(struct apply *apply, const struct lease_row *lease)
{
    struct lease_row timer;
    return lease_get(apply, lease->max_hold_timer, &timer) ? timer.id : 0;
}

bool max_hold_agrees(struct apply *apply, uint64_t requested_ms, uint64_t granted_ms)
{
    if (!requested_ms || requested_ms == granted_ms) return true;
    struct slice granted = granted_ms
                               ? arena_printf(apply->arena, "max_hold=%llums", (unsigned long long)granted_ms)
                               : SLICE("no max_hold");
    return apply_invalid(
        apply, arena_printf(apply->arena,
                            "max_hold cannot be changed: this lease already has the grant with %.*s; "
                            "omit max_hold, or give up the grant first",
                            SLICE_ARGS(granted)));
}
