#include "coord/primitive/lock/contract/lock_arguments.h"

#include "coord/primitive/lock/contract/lock_results.h"

#define NAME_FIELD(structure)                                                                                \
    FIELD(1, NAME, structure, name, "name", .flags = FIELD_REQUIRED, .max = 255, .about = "Name of the lock.")

#define HOW(delay_about)                                                                                     \
    LOCK_OWNER_ARGUMENT(4),                                                                                  \
        FIELD(5, DURATION, lock_acquire_args, wait_ms, "wait", .max = 600000,                                \
              .about = "How long to wait in the queue if the lock is not available. With 0, the request "    \
                       "fails immediately instead."),                                                        \
        FIELD(6, CHOICE, lock_acquire_args, mode, "mode", .choices = lock_mode_choices,                      \
              .initial = LOCK_EXCLUSIVE,                                                                     \
              .about = "How to hold the lock: alone (`exclusive`), together with other readers (`shared`), " \
                       "or as permits of a `semaphore`."),                                                   \
        FIELD(7, UINT, lock_acquire_args, permits, "permits", .min = 1, .max = 1000000,                      \
              .about = "Number of semaphore permits to acquire (default: 1)."),                              \
        FIELD(8, UINT, lock_acquire_args, limit, "limit", .min = 1, .max = 1000000,                          \
              .about = "Total number of permits of the semaphore. It is required with `mode=semaphore`."),   \
        FIELD(9, UINT, lock_acquire_args, priority, "priority", .max = LOCK_PRIORITY_MAX,                    \
              .about = "Priority in the queue. Waiters with a higher number are served first."),             \
        FIELD(10, DURATION, lock_attributes, delay_ms, "delay", .max = LOCK_DELAY_MAX_MS,                    \
              .about = (delay_about)),                                                                       \
        LOCK_META_ARGUMENT(11)
#define ON_CONFLICT                                                                                          \
    FIELD(13, CHOICE, lock_acquire_args, on_conflict, "on_conflict", .level = 3,                             \
          .choices = object_conflict_choices, .initial = OBJECT_REJECT,                                      \
          .about = "What to do if a holder has the same `owner`. `takeover` assumes that it has crashed "    \
                   "and replaces it immediately; `reject` treats it like any other holder. If the owner "    \
                   "has several holds, `takeover` replaces only the oldest one that has no `delay`.")

static const struct field acquire_fields[] = {
    NAME_FIELD(lock_acquire_args),
    FIELD(2, DURATION, lock_acquire_args, ttl_ms, "ttl", .min = LEASE_TTL_MIN_MS, .max = LEASE_TTL_MAX_MS,
          .about = "TTL of the implicit lease that is created for the hold (default: 30s). It cannot be "
                   "combined with `lease`."),
    FIELD(3, LEASE, lock_acquire_args, lease, "lease",
          .about = "Existing lease to attach the hold to, instead of an implicit lease."),
    HOW("Lock delay: how long the lock stays unavailable after this hold expires or reaches `max_hold`."),
    FIELD(12, BOOL, lock_acquire_args, reentrant, "reentrant",
          .about = "Whether acquiring a lock that the lease already holds increments the hold count. Each "
                   "acquisition then needs its own release. It requires `lease`."),
    ON_CONFLICT,
    LOCK_ADDED_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* from 40 */
};
const struct record lock_acquire_record = RECORD("lock_acquire", lock_acquire_args, acquire_fields);

static const struct field hold_fields[] = {
    NAME_FIELD(lock_acquire_args),
    HOW("Lock delay: how long the lock stays unavailable after the connection closes, its node fails or "
        "`max_hold` is reached."),
    ON_CONFLICT, LOCK_ADDED_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* from 40 */
};
const struct record lock_hold_record = RECORD("lock_hold", lock_acquire_args, hold_fields);

static const char *const many_modes[] = {"exclusive", "shared", NULL};
static const struct field many_fields[] = {
    FIELD(1, TEXTS, lock_many_args, names, "names", .flags = FIELD_REQUIRED, .max = LOCK_MANY_MAX,
          .about = "Names of the locks."),
    FIELD(2, DURATION, lock_many_args, ttl_ms, "ttl", .min = LEASE_TTL_MIN_MS, .max = LEASE_TTL_MAX_MS,
          .about = "TTL of the implicit lease that the holds share (default: 30s). It cannot be combined "
                   "with `lease`."),
    FIELD(3, LEASE, lock_many_args, lease, "lease",
          .about = "Existing lease to attach the holds to, instead of an implicit lease."),
    LOCK_OWNER_ARGUMENT(4),
    FIELD(5, DURATION, lock_many_args, wait_ms, "wait", .max = 600000,
          .about = "How long to wait if the locks are not available. With 0, the request fails immediately "
                   "instead."),
    FIELD(6, CHOICE, lock_many_args, mode, "mode", .choices = many_modes, .initial = LOCK_EXCLUSIVE,
          .about = "Mode in which to hold each of the locks."),
    FIELD(7, UINT, lock_many_args, priority, "priority", .max = LOCK_PRIORITY_MAX,
          .about = "Priority in the queue. Waiters with a higher number are served first."),
    FIELD(8, BOOL, lock_many_args, any, "any",
          .about = "Whether to acquire only the first available lock in `names` instead of all of them."),
    LOCK_META_ARGUMENT(9),
    LOCK_ADDED_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* from 40 */
};
const struct record lock_many_record = RECORD("lock_acquire_many", lock_many_args, many_fields);

static const struct field release_args_fields[] = {
    NAME_FIELD(lock_release_args),
    FIELD(2, UINT, lock_release_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the hold."),
    FIELD(3, UINT, lock_release_args, request, "request", .flags = FIELD_HIDDEN, .level = 2),
    FIELD(4, CHOICE, lock_release_args, reason, "reason", .flags = FIELD_HIDDEN, .level = 2,
          .choices = end_reason_choices),
    FIELD(5, DURATION, lock_release_args, cooldown_ms, "cooldown", .level = 7, .max = LEASE_KEYS_TTL_MAX_MS,
          .about = "How long the lock stays unavailable after this release of an exclusive hold, so that "
                   "other hosts do not repeat a short job. It is reported as a lock delay."),
    FIELD(6, BOOL, lock_release_args, dropped, "dropped", .flags = FIELD_HIDDEN, .level = FORMER_LEVEL),
};
const struct record lock_release_args_record =
    RECORD("lock_release_args", lock_release_args, release_args_fields);

static const struct field release_many_fields[] = {
    FIELD(1, LEASE, lock_release_many_args, lease, "lease", .flags = FIELD_REQUIRED,
          .about = "Lease that the holds are attached to."),
    FIELD(2, UINT, lock_release_many_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the holds."),
    FIELD(3, UINT, lock_release_many_args, request, "request", .flags = FIELD_HIDDEN, .level = 2),
    FIELD(4, CHOICE, lock_release_many_args, reason, "reason", .flags = FIELD_HIDDEN, .level = 2,
          .choices = end_reason_choices),
    FIELD(5, LIST, lock_release_many_args, locks, "locks", .flags = FIELD_HIDDEN, .level = 2,
          .record = &lock_granted_item_record),
};
const struct record lock_release_many_args_record =
    RECORD("lock_release_many", lock_release_many_args, release_many_fields);

static const struct field extend_fields[] = {
    NAME_FIELD(lock_extend_args),
    FIELD(2, UINT, lock_extend_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the hold."),
    FIELD(3, DURATION, lock_extend_args, ttl_ms, "ttl", .flags = FIELD_REQUIRED, .min = LEASE_TTL_MIN_MS,
          .max = LEASE_KEYS_TTL_MAX_MS,
          .about = "Minimum TTL from now on. A hold that already has a longer TTL keeps it."),
};
const struct record lock_extend_record = RECORD("lock_extend", lock_extend_args, extend_fields);

static const struct field transfer_fields[] = {
    NAME_FIELD(lock_transfer_args),
    FIELD(2, UINT, lock_transfer_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the hold."),
    FIELD(3, TEXT, lock_transfer_args, to, "to", .flags = FIELD_REQUIRED, .min = 1, .max = 255,
          .about = "Recipient: a lease ID, or the `owner` of a waiter. Of the waiters with that owner, the "
                   "first that waits for only this lock is chosen."),
};
const struct record lock_transfer_record = RECORD("lock_transfer", lock_transfer_args, transfer_fields);

static const struct field break_fields[] = {
    NAME_FIELD(lock_break_args),
    FIELD(2, TEXT, lock_break_args, reason, "reason", .max = 255,
          .about = "Explanation to record in the lock's history."),
    FIELD(3, UINT, lock_break_args, if_token, "if_token", .level = 5, .min = 1,
          .about = "Break the lock only if this is still the highest fencing token that it has granted."),
    ASSUME_DEAD_FIELD(4, lock_break_args,
                      "Whether the holders and former holders have stopped, so that the next grant waits "
                      "neither for them nor for their `delay` (default: false)."),
};
const struct record lock_break_record = RECORD("lock_break", lock_break_args, break_fields);

static const struct field yield_args_fields[] = {
    NAME_FIELD(lock_yield_args),
    FIELD(2, TEXT, lock_yield_args, owner, "owner", .max = 255,
          .about = "Label of the client that asks for the lock."),
    FIELD(3, TEXT, lock_yield_args, reason, "reason", .max = 255,
          .about = "Explanation to show to the holders."),
};
const struct record lock_yield_record = RECORD("lock_yield", lock_yield_args, yield_args_fields);

static const struct field list_args_fields[] = {
    PAGE_PREFIX(1),
    FIELD(2, BOOL, lock_list_args, held, "held", .about = "Whether to list only locks that have a holder."),
    PAGE_LIMIT(3, "Maximum number of locks to return."),
    PAGE_CURSOR(4, 255),
    FIELD(5, TEXT, lock_list_args, owner, "owner", .level = 3, .max = 255,
          .about =
              "Lists only locks that this owner holds. The first 1,000 holders of each lock are searched."),
    FIELD(6, DURATION, lock_list_args, older_ms, "older_than", .level = 3,
          .about = "Lists only locks with a hold that is older than this. With `owner`, it must be that "
                   "owner's hold."),
    FIELD(7, BOOL, lock_list_args, waiting, "waiting", .level = 5,
          .about =
              "Whether to list only locks that have waiters, each with its `holder_list` and `waiter_list`. "
              "A page has fewer locks than `limit` if these lists are large."),
};
const struct record lock_list_args_record = RECORD("lock_list_args", lock_list_args, list_args_fields);

static const struct field name_fields[] = {NAME_FIELD(lock_token_args)};
const struct record lock_name_record = RECORD("lock_name", lock_token_args, name_fields);

static const struct field token_fields[] = {
    NAME_FIELD(lock_token_args),
    FIELD(2, UINT, lock_token_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the hold."),
};
const struct record lock_token_record = RECORD("lock_token", lock_token_args, token_fields);
