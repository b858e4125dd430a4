/* A grant is something that a client holds until its lease ends: a lock hold, a term, a claim, a run, a membership, a
 * place in a barrier, or a lease itself. Each operation that makes one declares its kind. README.md describes its life. */
#ifndef COORDD_COORD_GRANT_GRANT_H
#define COORDD_COORD_GRANT_GRANT_H

#include "coord/apply.h"

struct grant_kind {
    /* Where the operation's result has these numbers; see GRANT_AT. The two times are FIELD_REMAINING. */
    uint16_t token, lease, expires_in_ms, max_hold_left_ms;
    /* Whether the client still has the grant, given that its lease is alive. `for_retry` means that the result is
     * about to be replayed, and not an offer. NULL means that the grant lasts as long as its lease. */
    bool (*is_current)(struct apply *apply, const void *result, bool for_retry);
    /* The code of the command that rolls the grant back, or 0 if only the end of its lease does. */
    uint16_t undo;
    /* Fills in the zeroed arguments of that command. `request` is the entry whose client never received the grant,
     * or 0 if it did. */
    void (*undo_args)(void *args, const void *result, uint64_t request);
    /* For a grant that a stream can hold: the boolean in those arguments that takes it away instead of ending it. */
    uint16_t dropped;
    /* Returns a copy of the result with only what stays done after a rollback, or NULL if nothing does. May be NULL. */
    const struct operation_result *(*without_grant)(struct apply *apply,
                                                    const struct operation_result *result);
    /* For a blocked request (blocked_request.h), returns the `ttl_ms` argument of offer_grant. */
    uint64_t (*unclaimed_ms)(const struct apply *apply, const void *args);
};

/* The position of a member in struct grant_kind. It counts from 1, so that 0 means that the result has none. */
#define GRANT_AT(structure, member) (offsetof(struct structure, member) + 1)
/* Returns the number at such a position, or 0 if the result has none. */
uint64_t grant_number(const void *result, uint16_t position);

static inline bool grant_has_undo(const struct operation *operation)
{
    return operation->grant && operation->grant->undo;
}
/* Whether a result of the operation can contain a grant that has an undo, also within a transaction. */
bool grant_may_need_undo(const struct operation *operation);
/* Returns the command that rolls back the grant in `result`. `request` is as for undo_args. */
struct operation_item grant_undo(struct arena *arena, const struct operation *operation, const void *result,
                                 uint64_t request);

/* Whether the command, or one that is nested in it, can start a lease. */
bool grant_starts_lease(const struct operation *operation, const void *args);

/* Calls `visit` for each grant in a result, including those of a transaction, until it returns true. Returns whether
 * it did. */
bool grant_find(const struct operation_result *result,
                bool (*visit)(const struct operation_result *grant, void *context), void *context);
/* Whether any grant in the result has ended. `for_retry` is as for is_current. */
bool grant_has_ended(struct apply *apply, const struct operation_result *result, bool for_retry);

/* Runs an operation whose result does not count as the response to the current entry. */
struct operation_result grant_run(struct apply *apply, uint16_t code, void *args);
/* Runs a query in that way, and returns whether it succeeded. */
bool grant_passes(struct apply *apply, uint16_t code, void *args);

#endif
