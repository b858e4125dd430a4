/* Deletes a range that is too large for one entry.
 *
 * The request's entry only stores a deletion. Deferred work then deletes the keys in byte order, and the last
 * step responds. The deletion is replicated state, so it needs neither its client nor a particular leader.
 *
 * Invariants:
 * 1. Each KEY_DELETION row has one piece of deferred work, whose tag is the request's index.
 * 2. A deletion never removes a key that was written after its request.
 * 3. Each step passes the same checks as a new request: permission, fence and guards. */
#include "coord/primitive/kv/kv.h"

#include "coord/access/access_later.h"
#include "coord/budget.h"
#include "coord/primitive/kv/kv_count.h"
#include "coord/txn/txn.h"
#include "coord/thresholds.h"

enum {
    STEP_VALUE_BYTES = 4 * 1024 * 1024 /* Watchers receive the deleted values, and the history keeps them. */
};

struct deletion {
    struct kv_delete_prefix_args rest; /* the part of the range that no step has inspected */
    uint64_t request, deleted;
    const struct caller *by;
    struct slice fence_lock, fence_election;
    uint64_t fence_token;
    bool passes_no_guard;
};
static const struct field fields[] = {
    FIELD(1, BYTES, deletion, rest.prefix, "prefix"),
    FIELD(2, BYTES, deletion, rest.from, "from"),
    FIELD(3, BYTES, deletion, rest.to, "to"),
    FIELD(4, UINT, deletion, request, "request"),
    FIELD(5, UINT, deletion, deleted, "deleted"),
    FIELD(6, RECORD, deletion, by, "by", .record = &caller_record),
    FIELD(7, TEXT, deletion, fence_lock, "fence_lock"),
    FIELD(8, TEXT, deletion, fence_election, "fence_election"),
    FIELD(9, UINT, deletion, fence_token, "fence_token"),
    FIELD(10, BOOL, deletion, passes_no_guard, "passes_no_guard", .level = 11),
};
static const struct record record = RECORD("kv_deletion", deletion, fields);

static void continue_later(struct apply *apply, const struct deletion *deletion)
{
    struct key key = key_numbered(KEY_DELETION, deletion->request);
    row_put(apply, key_slice(&key), &record, deletion);
    work_defer(apply, KV_CODE, slice_skip(key_slice(&key), 1));
    apply->unfinished = deletion->request;
}

static struct slice successor_of(struct arena *arena, struct slice key)
{
    return slice_of(memcpy(arena_alloc(arena, key.size + 1), key.data, key.size), key.size + 1);
}

/* The range ends with its current last key, so that a client that appends keys cannot prolong the deletion. */
static struct kv_delete_prefix_args closed_range(struct apply *apply,
                                                 const struct kv_delete_prefix_args *args)
{
    struct kv_scan scan = kv_scan(apply->arena, args->prefix, args->from, args->to, KV_NEWEST);
    struct kv_version version;
    struct slice last;
    uint64_t looks = 1;
    kv_scan_reverse(apply->arena, &scan);
    CHECK(kv_scan_next(apply, &scan, &looks, &last, &version));
    return (struct kv_delete_prefix_args){
        .prefix = args->prefix, .from = scan.to, .to = successor_of(apply->arena, last)};
}

/* Like kv_guarded, for the first key below each guard in the range, so that a guarded range is rejected before
 * anything is deleted. The search is bounded, and the steps find any guard that it misses. */
static bool is_guarded(struct apply *apply, struct slice from, struct slice to)
{
    enum { GUARD_LOOKS = 2000 };
    struct long_key next;
    struct kv_version version;
    struct slice row, value, key;
    long_key_with(&next, KEY_GUARD, from);
    for (uint64_t looks = GUARD_LOOKS; looks && rows_next_long(apply->rows, &next, 1, &row, &value);
         kv_scan_charge(&looks, row)) {
        struct slice prefix = slice_skip(row, 1);
        if (slice_compare(prefix, to) >= 0 || budget_moved_over(apply, MOVED_REJECT)) break;
        struct kv_scan scan = kv_scan(apply->arena, prefix, from, to, KV_NEWEST);
        if (kv_scan_next(apply, &scan, &looks, &key, &version) && kv_guarded(apply, key)) return true;
    }
    return false;
}

void kv_deletion_begin(struct apply *apply, const struct kv_delete_prefix_args *args)
{
    struct deletion deletion = {.rest = closed_range(apply, args),
                                .request = apply->index,
                                .by = access_caller_to_store(apply),
                                .fence_lock = apply->fence.lock,
                                .fence_election = apply->fence.election,
                                .fence_token = apply->fence.token,
                                .passes_no_guard = apply->fence.passes_no_guard};
    if (is_guarded(apply, deletion.rest.from, deletion.rest.to)) return;
    if (apply->requested) txn_note(apply, apply->requested, &(struct answer){.outcome = OUTCOME_OK});
    continue_later(apply, &deletion);
    apply_waits(apply);
}

/* --- one step --- */

struct step {
    CHAIN(, kv_found) found;
    uint64_t count;
    struct slice next; /* where the next step begins; empty if this is the last one */
};

/* Returns false if a guard protects one of the step's keys. */
static bool find_keys(struct apply *reading, const struct deletion *deletion, struct step *step)
{
    const struct kv_delete_prefix_args *rest = &deletion->rest;
    struct kv_scan scan = kv_scan(reading->arena, rest->prefix, rest->from, rest->to, KV_NEWEST);
    bool guards = kv_any_guard(reading);
    uint64_t looks = thresholds.deleted_keys, value_bytes = 0, moved_max = reading->bytes_moved + MOVED_DEFER;
    struct kv_version version;
    struct slice key;
    while (kv_scan_next(reading, &scan, &looks, &key, &version)) {
        if (version.revision > deletion->request) continue;
        if (guards && kv_guarded(reading, key)) return false;
        struct kv_found *one = arena_alloc(reading->arena, sizeof *one);
        *one = (struct kv_found){.key = arena_copy(reading->arena, key), .version = version};
        CHAIN_APPEND(&step->found, one, link);
        step->count++;
        value_bytes += version.size;
        if (value_bytes >= STEP_VALUE_BYTES || budget_moved_over(reading, moved_max)) looks = 0;
    }
    if (!looks) step->next = successor_of(reading->arena, kv_scan_last(&scan));
    return true;
}

/* Returns why the deletion must stop, or NULL. The checks get a separate context, which has the caller and the
 * fence of the request and receives their error responses. */
static const char *plan_step(const struct apply *apply, const struct deletion *deletion, struct step *step)
{
    struct apply reading;
    apply_begin(&reading, apply->rows, apply->arena, apply->index, apply->term, apply->time_ms);
    reading.caller = access_stored_caller(apply->arena, deletion->by);
    reading.fence.lock = deletion->fence_lock;
    reading.fence.election = deletion->fence_election;
    reading.fence.passes_no_guard = deletion->passes_no_guard;
    if (!access_admits(&reading, kv_operation(KV_OP_DELETE_PREFIX), &deletion->rest))
        return "the caller has lost its permission";
    if (deletion->fence_lock.size && !fence_is_current(&reading, deletion->fence_lock, deletion->fence_token))
        return "the fencing token is no longer current";
    return find_keys(&reading, deletion, step) ? NULL : "a key-prefix guard protects a remaining key";
}

static void respond_incomplete(struct apply *apply, const struct deletion *deletion, const char *cause)
{
    apply_answer_to(apply, deletion->request, OUTCOME_DELETE_INCOMPLETE, NULL, NULL);
    apply->answers.last->detail =
        arena_printf(apply->arena, "the deletion stopped after %llu keys, because %s",
                     (unsigned long long)deletion->deleted, cause);
}

static void take_step(struct apply *apply, struct slice tag)
{
    struct key key = key_with(KEY_DELETION, tag);
    struct deletion deletion;
    struct step step = {0};
    CHECK(row_get(apply, key_slice(&key), &record, &deletion));
    rows_delete(apply->rows, key_slice(&key));
    const char *obstacle = plan_step(apply, &deletion, &step);
    if (obstacle) {
        respond_incomplete(apply, &deletion, obstacle);
        return;
    }
    kv_delete_all(apply, step.found.first, step.count);
    deletion.deleted += step.count;
    deletion.rest.from = step.next;
    if (step.next.size) {
        continue_later(apply, &deletion);
        return;
    }
    struct kv_delete_prefix_result *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct kv_delete_prefix_result){
        .deleted = deletion.deleted, .revision = apply->index, .first_revision = deletion.request};
    apply_answer_to(apply, deletion.request, OUTCOME_OK, &kv_delete_prefix_result_record, result);
}

void kv_deferred(struct apply *apply, struct slice tag)
{
    (tag.size ? take_step : kv_count_build)(apply, tag);
}

void kv_deletion_check(struct rows *rows)
{
    struct slice key, value;
    uint64_t deletions = 0, deferred = 0;
    for (struct key from = key_of(KEY_DELETION); rows_next(rows, &from, 1, &key, &value);) deletions++;
    for (struct key from = key_of(KEY_DEFERRED); rows_next(rows, &from, 1, &key, &value);)
        deferred += value.data[0] == KV_CODE && value.size > 1;
    CHECK(deletions == deferred);
}
