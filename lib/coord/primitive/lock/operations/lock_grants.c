#include "coord/primitive/lock/operations/lock_grants.h"

#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/contract/lock_results.h"

static bool is_held(struct apply *apply, struct slice name, uint64_t token)
{
    return grant_passes(apply, LOCK_CHECK_CODE, &(struct lock_token_args){name, token});
}

static bool hold_is_current(struct apply *apply, const void *result, bool for_retry)
{
    const struct lock_hold_view *hold = result;
    (void)for_retry;
    return is_held(apply, hold->name, hold->row.token);
}

static void undo_hold(void *args, const void *result, uint64_t request)
{
    const struct lock_hold_view *hold = result;
    *(struct lock_release_args *)args = (struct lock_release_args){
        .name = hold->name, .token = hold->row.token, .request = request, .reason = END_CLIENT_GONE};
}

const struct grant_kind lock_grant_kind = {
    .token = GRANT_AT(lock_hold_view, row.token),
    .lease = GRANT_AT(lock_hold_view, row.lease),
    .expires_in_ms = GRANT_AT(lock_hold_view, expires_in_ms),
    .max_hold_left_ms = GRANT_AT(lock_hold_view, row.max_hold_timer),
    .is_current = hold_is_current,
    .undo = LOCK_RELEASE_CODE,
    .undo_args = undo_hold,
    .dropped = GRANT_AT(lock_release_args, dropped),
};

static bool all_are_current(struct apply *apply, const void *result, bool for_retry)
{
    const struct lock_many_result *many = result;
    const struct lock_granted_item *locks = many->locks.items;
    (void)for_retry;
    for (size_t i = 0; i < many->locks.count; i++)
        if (!is_held(apply, locks[i].name, locks[i].token)) return false;
    return true;
}

static void undo_many(void *args, const void *result, uint64_t request)
{
    const struct lock_many_result *many = result;
    *(struct lock_release_many_args *)args = (struct lock_release_many_args){.lease = many->lease,
                                                                             .token = many->token,
                                                                             .request = request,
                                                                             .reason = END_CLIENT_GONE,
                                                                             .locks = many->locks};
}

const struct grant_kind lock_many_grant_kind = {
    .token = GRANT_AT(lock_many_result, token),
    .lease = GRANT_AT(lock_many_result, lease),
    .expires_in_ms = GRANT_AT(lock_many_result, expires_in_ms),
    .max_hold_left_ms = GRANT_AT(lock_many_result, max_hold_timer),
    .is_current = all_are_current,
    .undo = LOCK_RELEASE_MANY_CODE,
    .undo_args = undo_many,
};
