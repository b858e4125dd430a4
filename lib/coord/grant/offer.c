/* Invariants:
 * 1. An offer's session is alive and has the attachment (wait_primitive, index).
 * 2. The offer's request is registered as waiting.
 * 3. The offer's operation has an `undo`. */
#include "coord/grant/offer.h"

#include "base/check.h"
#include "coord/access/access_later.h"
#include "coord/store/key.h"
#include "coord/level.h"
#include "coord/lease/lease.h"
#include "coord/grant/wait.h"

struct offer {
    uint64_t session;
    struct list answer;  /* Exactly one struct operation_result. */
    struct slice rights; /* The result of access_wait_rights. */
};
static const struct field offer_fields[] = {
    FIELD(1, LEASE, offer, session, "session"),
    FIELD(2, RESULTS, offer, answer, "answer", .among = primitives),
    FIELD(3, BYTES, offer, rights, "rights", .level = 5),
};
static const struct record offer_record = RECORD("offer", offer, offer_fields);

static struct slice tag_of(const struct key *key)
{
    return slice_skip(key_slice(key), 1);
}

/* A short dedicated lease soon expires by itself, and detecting a dead node takes 10 s anyway. Such a
 * grant is not worth an extra entry for every handoff. */
bool offer_is_needed(uint64_t ttl_ms)
{
    return !ttl_ms || ttl_ms > LEASE_TTL_DEFAULT_MS;
}

void offer_grant(struct apply *apply, uint64_t index, uint64_t origin, uint64_t ttl_ms,
                 const struct operation *operation, enum outcome outcome, const void *result)
{
    bool immediate = index == apply->index || !origin || !offer_is_needed(ttl_ms);
    if (immediate || !rule_holds(apply, RULE_GRANTS_OFFERED)) {
        apply_answer_to(apply, index, outcome, operation->result, result);
        return;
    }
    struct operation_result answer = {operation, outcome, operation->result, result, slice_of(NULL, 0)};
    struct offer offer = {origin, {&answer, 1}, access_wait_rights(apply, index)};
    struct key key = key_numbered(KEY_OFFER, index);
    CHECK(grant_has_undo(operation));
    row_put(apply, key_slice(&key), &offer_record, &offer);
    lease_attach(apply, origin, wait_primitive.code, tag_of(&key));
    wait_register(apply, index, wait_primitive.code, slice_of(NULL, 0));
    apply_offer_to(apply, index, outcome, operation->result, result);
}

bool offer_is_open(struct apply *apply, uint64_t index)
{
    struct key key = key_numbered(KEY_OFFER, index);
    return rows_has(apply->rows, key_slice(&key));
}

uint64_t offer_session(struct rows *rows, struct arena *arena, uint64_t index)
{
    struct apply apply = {.rows = rows, .arena = arena};
    struct key key = key_numbered(KEY_OFFER, index);
    struct offer offer;
    return row_get(&apply, key_slice(&key), &offer_record, &offer) ? offer.session : 0;
}

static void delete_offer(struct apply *apply, uint64_t index, uint64_t session)
{
    struct key key = key_numbered(KEY_OFFER, index), wait = key_numbered(KEY_WAIT, index);
    rows_delete(apply->rows, key_slice(&key));
    rows_delete(apply->rows, key_slice(&wait));
    lease_detach(apply, session, wait_primitive.code, tag_of(&key));
}

/* Deletes the offer and returns it. Its list of results is empty if there is no such offer. */
static struct offer remove_offer(struct apply *apply, uint64_t index)
{
    struct key key = key_numbered(KEY_OFFER, index);
    struct offer offer;
    if (!row_get(apply, key_slice(&key), &offer_record, &offer)) return (struct offer){0};
    delete_offer(apply, index, offer.session);
    return offer;
}

bool offer_settle(struct apply *apply, uint64_t index)
{
    if (!remove_offer(apply, index).answer.items) return false;
    apply_answer_to(apply, index, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    return true;
}

/* --- accepting and rolling back --- */

static void undo_grant(struct apply *apply, const struct operation_result *granted, uint64_t index)
{
    struct operation_item undo = grant_undo(apply->arena, granted->operation, granted->data, index);
    grant_run(apply, undo.operation->code, undo.args);
}

bool offer_roll_back(struct apply *apply, uint64_t index)
{
    const struct operation_result *granted = remove_offer(apply, index).answer.items;
    if (granted) undo_grant(apply, granted, index);
    return granted != NULL;
}

static const struct operation_result *without_grant(struct apply *apply,
                                                    const struct operation_result *granted)
{
    const struct grant_kind *kind = granted->operation->grant;
    return kind->without_grant ? kind->without_grant(apply, granted) : NULL;
}

/* The rollback is needed even if the grant has ended, because only one of several locks may have ended. A
 * retry that accepts the offer was itself authorized in this entry, and may carry a newer credential than
 * the request that waited. */
const struct operation_result *offer_take(struct apply *apply, uint64_t index)
{
    struct offer offer = remove_offer(apply, index);
    const struct operation_result *answer = offer.answer.items;
    if (!answer) return NULL;
    enum outcome refusal =
        apply->checked ? (enum outcome)0 : access_rights_refusal(apply, index, offer.rights);
    if (refusal || grant_has_ended(apply, answer, false)) {
        struct operation_result *failure = arena_alloc(apply->arena, sizeof *failure);
        failure->outcome = refusal ? refusal : OUTCOME_LEASE_OVER;
        undo_grant(apply, answer, index);
        const struct operation_result *finished = refusal ? without_grant(apply, answer) : NULL;
        answer = finished ? finished : failure;
    }
    apply_answer_to(apply, index, answer->outcome, answer->shape, answer->data);
    return answer;
}

static bool contains(struct list sessions, uint64_t session)
{
    const uint64_t *items = sessions.items;
    for (size_t i = 0; i < sessions.count; i++)
        if (items[i] == session) return true;
    return false;
}

/* The rest of the entry may have ended the grant or the waiter's rights. The checks get a context of their
 * own, because the caller and the budget of the entry are not those of the waiter. */
static bool is_still_valid(const struct apply *apply, uint64_t index, const struct offer *offer)
{
    struct apply check;
    apply_begin(&check, apply->rows, apply->arena, apply->index, apply->term, apply->time_ms);
    return !access_rights_refusal(&check, index, offer->rights) &&
           !grant_has_ended(&check, offer->answer.items, false);
}

void offer_accept_present(struct apply *apply, struct list sessions)
{
    if (!rule_holds(apply, RULE_OFFERS_CONFIRMED_EARLY)) return;
    for (struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        if (!answer->offered) continue;
        struct key key = key_numbered(KEY_OFFER, answer->to_index);
        struct offer offer;
        if (!row_get(apply, key_slice(&key), &offer_record, &offer) || !contains(sessions, offer.session) ||
            !is_still_valid(apply, answer->to_index, &offer))
            continue;
        delete_offer(apply, answer->to_index, offer.session);
        answer->offered = false;
        answer->detail = (struct slice){0};
    }
}

void offer_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason)
{
    (void)tag;
    if (reason == END_CLIENT_GONE)
        offer_roll_back(apply, index);
    else
        wait_register(apply, index, wait_primitive.code, slice_of(NULL, 0));
}

void offer_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    uint64_t index;
    (void)lease, (void)reason;
    CHECK(take_u64be(&tag, &index));
    apply_answer_to(apply, index, OUTCOME_SESSION_OVER, NULL, NULL);
    offer_roll_back(apply, index);
}

void offer_check(struct rows *rows, struct arena *arena)
{
    struct apply apply = {.rows = rows, .arena = arena};
    struct key from = key_of(KEY_OFFER);
    struct slice key, value;
    while (rows_next(rows, &from, 1, &key, &value)) {
        struct offer offer;
        key = arena_copy(arena, key);
        CHECK(row_get(&apply, key, &offer_record, &offer) && offer.answer.count == 1);
        CHECK(grant_has_undo(((const struct operation_result *)offer.answer.items)->operation));
        struct key wait = key_of(KEY_WAIT), attachment = key_of(KEY_ATTACHMENT);
        key_bytes(&wait, slice_skip(key, 1));
        CHECK(rows_get(rows, key_slice(&wait), &value));
        key_number(&attachment, offer.session);
        key_byte(&attachment, wait_primitive.code);
        key_bytes(&attachment, slice_skip(key, 1));
        CHECK(rows_get(rows, key_slice(&attachment), &value));
    }
}
