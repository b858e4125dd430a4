/* Checks access control in the order of the log, against a model of the tokens and policies of callers.c:
 *
 * 1. A token never puts a policy with a right that the token lacks.
 * 2. No request succeeds with a secret that was revoked or whose grace period has ended, and no waiting
 * request is granted after its token or its right has gone.
 * 3. The idempotency key of one token never affects the request of another. */
#include "tests/sim/clients/clients.h"

#include "base/map.h"
#include "base/memory.h"
#include "coord/access/access.h"
#include "coord/txn/txn.h"

struct secret {
    struct secret *next;
    char token[24];
    uint8_t digest[ACCESS_DIGEST_SIZE];
    uint64_t until_ms; /* The end of its grace period; 0 while it is current. */
    bool revoked;
};

static struct {
    struct secret *secrets; /* newest first */
    struct map waits;       /* entry index -> struct secret */
    bool may_lock;
    uint64_t denied_index;  /* The last entry before which may_lock was false. */
    struct map interrupted; /* The entries that ended a wait during which the right was missing. */
} model;

static struct secret *find_secret(struct slice digest)
{
    struct secret *secret = model.secrets;
    while (secret && !slice_equal(digest, slice_of(secret->digest, sizeof secret->digest)))
        secret = secret->next;
    return secret;
}

static void add_secret(const struct operation_item *item, struct slice name)
{
    struct secret *secret = memory_new(sizeof *secret);
    struct slice digest;
    memcpy(&digest, callers_secret_place(item->operation, item->args), sizeof digest);
    memcpy(secret->digest, digest.data, sizeof secret->digest);
    memcpy(secret->token, name.data, name.size);
    secret->next = model.secrets;
    model.secrets = secret;
}

static struct slice first_rule_path(const struct operation_item *item)
{
    return ((const struct access_rule *)view_list(item->operation->args, item->args, "rules").items)->path;
}

/* A command of the operator has succeeded. */
static void follow_operator(const struct apply *apply, const struct operation_item *item)
{
    struct slice operation = slice_text(item->operation->name);
    struct slice name = view_text(item->operation->args, item->args, "name");
    bool rotates = slice_is(operation, "token.rotate");
    uint64_t until_ms = apply->time_ms + record_number(item->operation->args, item->args, "grace");
    for (struct secret *secret = model.secrets; secret; secret = secret->next) {
        if (!slice_is(name, secret->token)) continue;
        secret->revoked |= slice_is(operation, "token.delete");
        if (rotates && (!secret->until_ms || secret->until_ms > until_ms)) secret->until_ms = until_ms;
    }
    if (rotates || slice_is(operation, "token.create")) add_secret(item, name);
    if (slice_is(operation, "policy.put") && slice_is(name, CALLERS_LOCK_POLICY))
        model.may_lock = slice_is(first_rule_path(item), CALLERS_LOCK);
}

/* Below level 8, a grace period ends in the entry that runs its timer. */
static bool has_ended(const struct apply *apply, const struct secret *secret)
{
    return !secret || secret->revoked ||
           (secret->until_ms && secret->until_ms <= apply->time_ms &&
            (apply->level >= 8 || coord_timer_ms(apply->rows) > secret->until_ms));
}

/* `answer` is NULL if the request waits. */
static void check_request(const struct apply *apply, const struct guarded_args *guard,
                          const struct answer *answer)
{
    const struct operation_item *item = guard->operation.items;
    struct secret *secret = find_secret(guard->by->key);
    bool admitted = !answer || outcome_is_good(answer->outcome);
    if (admitted && has_ended(apply, secret)) sim_fail("a secret that had ended was accepted");
    if (admitted && secret->until_ms) mark(MARK_OLD_SECRET_USED);
    if (admitted && strcmp(item->operation->name, "lock.acquire") == 0 && !model.may_lock)
        sim_fail("a token acquired a lock without the right to it");
    if (apply->level < 5) return;
    if (!answer) map_put(&model.waits, apply->index, secret);
    if (admitted && strcmp(item->operation->name, "policy.put") == 0 &&
        !slice_is(first_rule_path(item), CALLERS_KEY))
        sim_fail("a token granted a right that it does not have");
    if (answer && answer->outcome == OUTCOME_RETRY_MISMATCH)
        sim_fail("the idempotency key of one token was taken by another");
}

/* An offer is checked twice: in the entry that makes it, and in the entry that takes it. */
static void check_waiter(const struct answer *answer, uint64_t index)
{
    const struct secret *secret = answer->offered ? map_get(&model.waits, answer->to_index)
                                                  : map_remove(&model.waits, answer->to_index);
    if (!secret) return;
    bool allowed = !secret->revoked && model.may_lock;
    bool refused = answer->outcome == OUTCOME_FORBIDDEN || answer->outcome == OUTCOME_UNAUTHENTICATED;
    if (outcome_is_good(answer->outcome) && !allowed)
        sim_fail("a waiter was granted a lock after its right had gone");
    if (refused && allowed) sim_fail("a waiter was rejected although it still has its right");
    if (refused) mark(MARK_WAITER_LOST_RIGHT);
    if (answer->to_index < model.denied_index) map_put(&model.interrupted, index, &model);
}

bool judge_access_interrupted(uint64_t index)
{
    return map_get(&model.interrupted, index) != NULL;
}

void judge_access_entry(const struct apply *apply, const struct command *command)
{
    const struct guarded_args *guard = command->operation == operation_guarded ? command->args : NULL;
    const struct answer *own = NULL;
    if (!callers_live()) return;
    if (!model.may_lock) model.denied_index = apply->index;
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        if (answer->to_index == apply->index)
            own = answer;
        else
            check_waiter(answer, apply->index);
    const struct operation_item *item = guard ? guard->operation.items : NULL;
    const struct operation *operation = guard ? item->operation : command->operation;
    bool changes_rights = operation->on && strncmp(operation->on, "/auth/", 6) == 0;
    if (changes_rights && own && outcome_is_good(own->outcome)) {
        void *args =
            record_copy(operation->args, guard ? item->args : command->args, apply->arena, NULL, NULL);
        follow_operator(apply, &(struct operation_item){operation, args});
    }
    if (guard && guard->by && guard->by->kind == CALLER_TOKEN && access_is_on(apply->rows))
        check_request(apply, guard, own);
}
