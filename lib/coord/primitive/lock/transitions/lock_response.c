#include "coord/primitive/lock/transitions/lock_response.h"

#include "coord/access/access.h"
#include "coord/legacy/details.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"

static struct lock_hold_view *new_hold(const struct lock *lock, const struct holder_row *row)
{
    struct lock_hold_view *hold = arena_alloc(lock->apply->arena, sizeof *hold);
    *hold = (struct lock_hold_view){.name = lock->name, .row = *row, .expires_in_ms = row->lease};
    return hold;
}

struct lock_hold_view *lock_granted(struct lock *lock, const struct holder_row *holder, uint64_t waited_ms)
{
    struct lock_hold_view *hold = new_hold(lock, holder);
    hold->waited_ms = waited_ms;
    return hold;
}

struct lock_hold_view *lock_shown_hold(const struct lock *lock, const struct holder_row *row)
{
    struct lock_hold_view *hold = new_hold(lock, row);
    hold->by = lock_by(lock, row);
    return hold;
}

struct lock_view *lock_new_view(const struct lock *lock)
{
    struct lock_view *view = arena_alloc(lock->apply->arena, sizeof *view);
    *view = (struct lock_view){.name = lock->name, .row = lock->row, .former_wait = lock_former_wait(lock)};
    return view;
}

static struct lock_view *facts(struct lock *lock)
{
    struct lock_view *view = lock_new_view(lock);
    struct holder_row holder;
    if (lock_next_holder(lock, 0, &holder)) view->holder = lock_shown_hold(lock, &holder);
    return view;
}

const struct lock_view *lock_facts(struct lock *lock, uint64_t position)
{
    struct lock_view *view = facts(lock);
    view->position = position;
    return view;
}

const struct lock_view *lock_facts_of_token(struct lock *lock, uint64_t token)
{
    struct lock_view *view = facts(lock);
    view->ended = lock_past_of(lock, token);
    return view;
}

void lock_veil_cycle(const struct lock *lock, struct list cycle, const struct identity *reader)
{
    struct lock_cycle_step *steps = cycle.items;
    for (size_t i = 0; i < cycle.count; i++) {
        struct slice name = steps[i].waits_for,
                     path = arena_printf(lock->apply->arena, "/locks/%.*s", SLICE_ARGS(name));
        if (slice_equal(name, lock->name) || (reader && identity_may(reader, MAY_READ, path, false)))
            continue;
        steps[i].waits_for = steps[i].owner = (struct slice){0};
    }
}

const struct lock_view *lock_facts_of_cycle(struct lock *lock, struct list cycle)
{
    struct lock_view *view = facts(lock);
    if (lock->apply->restricted) lock_veil_cycle(lock, cycle, lock->apply->identity);
    view->cycle = cycle;
    return view;
}

bool lock_is_own(const struct lock *lock, const struct holder_row *holder)
{
    return !lock->apply->restricted || access_is_own(lock->apply, lock_by(lock, holder), holder->token);
}

void lock_refuse_second_grant(struct lock *lock)
{
    apply_answer_detail(
        lock->apply, OUTCOME_SENSELESS, &lock_held_record, lock_facts(lock, 0),
        slice_text(DETAIL(lock->apply, OLD_GRANTED_TWICE,
                          "a transaction can grant each lock only once; split it into two requests")));
}
