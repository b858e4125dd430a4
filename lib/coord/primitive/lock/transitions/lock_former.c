#include "coord/primitive/lock/transitions/lock_former.h"

#include "coord/grant/offer.h"
#include "coord/object/object.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_delay.h"
#include "coord/primitive/lock/transitions/lock_emit.h"
#include "coord/primitive/lock/transitions/lock_hold.h"

enum { SEARCHED_MAX = 1000 };

struct former_hold {
    uint64_t permits, delay_ms;
};
static const struct field note_fields[] = {
    FIELD(1, UINT, former_hold, permits, "permits"),
    FIELD(2, UINT, former_hold, delay_ms, "delay_ms"),
};
static const struct record note_record = RECORD("former_hold", former_hold, note_fields);

static struct former_hold hold_of(const struct lock *lock, const struct former *former)
{
    struct former_hold hold;
    former_read_note(lock->apply, former, &note_record, &hold);
    return hold;
}

void lock_take_away(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                    struct slice detail)
{
    struct apply *apply = lock->apply;
    struct holder_row ended = *holder;
    struct former_hold hold = {holder->permits, holder->attributes.delay_ms};
    struct former former = {.object = lock_formers(lock),
                            .token = holder->token,
                            .lease = holder->lease,
                            .max_hold_timer = holder->max_hold_timer,
                            .is_nested = holder->count > 1,
                            .owner = holder->attributes.owner,
                            .by = holder->by,
                            .note = former_note(apply, &note_record, &hold)};
    /* No client knows of a provisional grant, unless it is an upgrade of an earlier one. */
    bool is_unknown = holder->request && !holder->former.count && offer_is_open(apply, holder->request);
    struct slice tag = object_tag(apply, lock->name, LOCK_TAG_HOLDER, lock_token_bytes(apply, holder->token));
    if (!is_unknown && former_add(apply, &former, tag)) {
        lock->row.formers++;
        lock->row.former_permits += holder->permits;
        lock->row.former_mode = holder->mode;
        ended.attributes.delay_ms = 0; /* The delay follows the wait. */
    }
    lock_end_holder(lock, &ended, reason, detail);
}

void lock_former_gone(struct lock *lock, const struct former *former, bool silent)
{
    struct former_hold hold = hold_of(lock, former);
    lock->row.former_permits -= hold.permits;
    if (!--lock->row.formers) lock->row.former_mode = 0;
    lock->changed = true;
    if (silent && hold.delay_ms) lock_delay_start(lock, hold.delay_ms, false);
    if (!lock->row.formers && !lock->row.delay) lock_emit(lock, LOCK_DELAY_OVER, NULL);
}

bool lock_former_releases(struct lock *lock, uint64_t token, bool silent)
{
    struct former former;
    if (!lock->row.formers) return false;
    const struct lock_past *past = lock_past_of(lock, token); /* An upgrade may have replaced the token. */
    if (!former_reports_stop(lock->apply, lock_formers(lock), past ? past->token : token, &former))
        return false;
    lock_former_gone(lock, &former, silent);
    return true;
}

void lock_formers_remove(struct lock *lock)
{
    struct key from = {.size = 0};
    struct former former;
    while (lock->row.formers && former_next(lock->apply, lock_formers(lock), &from, &former)) {
        former_remove(lock->apply, &former);
        lock_former_gone(lock, &former, false);
    }
}

bool lock_former_take_over(struct lock *lock, struct slice owner)
{
    struct key from = {.size = 0};
    struct former former;
    for (int i = 0; i < SEARCHED_MAX && former_next(lock->apply, lock_formers(lock), &from, &former); i++) {
        if (!slice_equal(former.owner, owner) || !former_is_own(lock->apply, &former) ||
            hold_of(lock, &former).delay_ms)
            continue;
        former_remove(lock->apply, &former);
        lock_former_gone(lock, &former, false);
        return true;
    }
    return false;
}
