#include "coordd/node/request/access/jwt_callers.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/resource.h"
#include "coord/access/access.h"
#include "coord/issuer/issuer.h"
#include "coordd/process/clock.h"
#include "coordd/credentials/jwt_signature.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/postponed.h"

#include <stdlib.h>

enum { GENERATION_MAX = 32768, TURN_BUDGET_US = 2000 };

/* --- the cache --- */

struct cached {
    uint8_t digest[ACCESS_DIGEST_SIZE];
    uint64_t revision; /* The value of issuers_revision when the proof was created. */
    struct blake2b signer;
    size_t proof_size;
    uint8_t proof[];
};

static uint64_t slot_of(const uint8_t *digest)
{
    uint64_t slot;
    memcpy(&slot, digest, sizeof slot);
    return slot | 1;
}

static void free_generation(struct map *generation)
{
    for (size_t i = 0; i < generation->capacity; i++)
        if (generation->slots[i].key) free(generation->slots[i].value);
    map_free(generation);
    *generation = (struct map){0};
}

static void cache_put(struct jwt_callers *callers, struct cached *entry)
{
    free(map_remove(&callers->recent, slot_of(entry->digest)));
    if (callers->recent.count == GENERATION_MAX) {
        free_generation(&callers->older);
        callers->older = callers->recent;
        callers->recent = (struct map){0};
    }
    map_put(&callers->recent, slot_of(entry->digest), entry);
}

static const struct cached *cache_get(struct jwt_callers *callers, struct slice digest)
{
    CHECK(digest.size == ACCESS_DIGEST_SIZE);
    struct cached *entry = map_get(&callers->recent, slot_of(digest.data));
    if (!entry && (entry = map_remove(&callers->older, slot_of(digest.data)))) cache_put(callers, entry);
    return entry && memcmp(entry->digest, digest.data, digest.size) == 0 ? entry : NULL;
}

/* --- verifying --- */

static void set_caller(struct node *node, struct call *call, struct slice proof, const char *refusal)
{
    struct caller *caller = arena_alloc(&call->arena, sizeof *caller);
    *caller = *call->request.caller;
    caller->jwt = (struct slice){0};
    caller->refusal = refusal;
    caller->gap = call->work.caller->gap;
    if (!refusal) {
        caller->kind = CALLER_JWT;
        caller->key = arena_copy(&call->arena, proof);
    }
    call->work.caller = caller;
    call->work.admitted = false;
    call->work.issuers_revision = issuers_revision(node->rows);
}

/* The proof carries the expiry time, so a cached JWT expires like any other. */
static bool verify_from_cache(struct node *node, struct call *call)
{
    const struct cached *entry = cache_get(&node->request.jwt_callers, call->request.caller->key);
    if (!entry || entry->revision != issuers_revision(node->rows)) return false;
    set_caller(node, call, slice_of(entry->proof, entry->proof_size), NULL);
    return true;
}

static void verify(struct node *node, struct call *call)
{
    const struct cached *outdated = cache_get(&node->request.jwt_callers, call->request.caller->key);
    struct apply apply;
    apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, node_read_time_ms(node));
    struct issuer_verdict verdict = issuer_verify(
        &apply, call->request.caller->jwt, outdated ? &outdated->signer : NULL, jwt_signature_is_valid);
    set_caller(node, call, verdict.proof, verdict.refusal);
    if (!verdict.refusal) {
        struct cached *entry = memory_new(sizeof *entry + verdict.proof.size);
        memcpy(entry->digest, call->request.caller->key.data, sizeof entry->digest);
        entry->revision = call->work.issuers_revision;
        entry->signer = verdict.signer;
        entry->proof_size = verdict.proof.size;
        memcpy(entry->proof, verdict.proof.data, verdict.proof.size);
        cache_put(&node->request.jwt_callers, entry);
    }
    arena_reset(&node->arena);
}

/* --- the queue --- */

static void enqueue(struct node *node, struct call *call)
{
    struct jwt_callers *callers = &node->request.jwt_callers;
    if (callers->queued == resource_limit(RESOURCE_JWT_CHECKS)) {
        pending_overloaded(node->pending, call, RESOURCE_JWT_CHECKS);
        return;
    }
    call->work.wait = CALL_AWAITS_JWT;
    CHAIN_APPEND(&callers->queue, call, link);
    callers->queued++;
}

static struct call *dequeue(struct jwt_callers *callers, struct call *call)
{
    CHAIN_REMOVE(&callers->queue, call, link);
    callers->queued--;
    return call;
}

static bool is_verified(struct node *node, struct call *call)
{
    if (!call_has_jwt(call)) return true;
    bool current = call->work.caller != call->request.caller &&
                   call->work.issuers_revision == issuers_revision(node->rows);
    return current || verify_from_cache(node, call);
}

struct call_chain jwt_callers_admit(struct node *node, struct call_chain calls)
{
    struct jwt_callers *callers = &node->request.jwt_callers;
    struct call_chain ready = {0};
    CHAIN_EACH (call, &calls, link) {
        if (is_verified(node, call)) {
            CHAIN_APPEND(&ready, call, link);
        } else {
            enqueue(node, call);
        }
    }
    if (callers->turn_ms != node->now_ms) callers->spent_us = 0;
    callers->turn_ms = node->now_ms;
    while (callers->queued && callers->spent_us < TURN_BUDGET_US) {
        uint64_t began_us = steady_us();
        struct call *call = dequeue(callers, callers->queue.first);
        if (!verify_from_cache(node, call)) verify(node, call);
        callers->spent_us += steady_us() - began_us;
        CHAIN_APPEND(&ready, call, link);
    }
    if (callers->queued) node_run_again(node);
    return ready;
}

bool jwt_callers_retry(struct node *node, struct call *call)
{
    if (!call_has_jwt(call) || call->work.issuers_revision == issuers_revision(node->rows)) return false;
    call->work.needs_fresh_check = false;
    node_run_again(node);
    postponed_add(node, call);
    return true;
}

void jwt_callers_applied(struct node *node, const struct apply *apply)
{
    const struct answer *answer = apply->answers.first;
    if (!answer || answer->outcome != OUTCOME_FORBIDDEN || answer->to_index != apply->index) return;
    const struct call *call = pending_call_at(node->pending, apply->index);
    if (call && call_has_jwt(call) && call->work.issuers_revision != issuers_revision(node->rows))
        pending_end(node->pending, call->number, OUTCOME_ISSUER_CHANGED,
                    "an issuer was changed while the request was in flight; send the request again");
}

void jwt_callers_gone(struct node *node, struct call *call)
{
    pending_refuse(node->pending, dequeue(&node->request.jwt_callers, call), OUTCOME_WAIT_BROKEN_OFF, "");
}

void jwt_callers_refuse(struct node *node, enum outcome outcome, const char *detail)
{
    CHAIN_EACH (call, &node->request.jwt_callers.queue, link)
        pending_refuse(node->pending, dequeue(&node->request.jwt_callers, call), outcome, detail);
}

void jwt_callers_free(struct node *node)
{
    struct jwt_callers *callers = &node->request.jwt_callers;
    free_generation(&callers->recent);
    free_generation(&callers->older);
}
