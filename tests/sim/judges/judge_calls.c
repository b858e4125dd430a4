#include "tests/sim/judges/judge_calls.h"

#include "base/hash.h"
#include "base/memory.h"
#include "coordd/watch/watch_internal.h"
#include "tests/sim/judges/ledger.h"

struct taken_call {
    CHAIN_LINK(taken_call) link;
    const struct call *call;
    uint64_t request_hash;
};

static uint64_t hash_of(const struct call_request *request)
{
    return hash_bytes(hash_bytes(0, slice_of(request, sizeof *request)),
                      slice_of(request->args, request->operation->args->size));
}

void judge_calls_taken(struct sim_node *sim, struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) {
        struct taken_call *taken = memory_new(sizeof *taken);
        *taken = (struct taken_call){.call = call, .request_hash = hash_of(&call->request)};
        CHAIN_PREPEND(&sim->unanswered, taken, link);
    }
}

static void note_if_resumed(const struct call *call)
{
    const struct asked *first =
        call->work.admitted && call->work.index ? ledger_asked_at(call->work.index) : NULL;
    if (!first || first->number == call->number) return;
    ledger_resume(first, ledger_asked(call->number));
    judge_resumed(first->number, call->number);
}

void judge_calls_delivered(struct sim_node *sim, struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) {
        struct taken_call *taken = sim->unanswered.first;
        while (taken && taken->call != call) taken = taken->link.next;
        if (!taken)
            sim_fail("%s responds twice to request %llu", sim->name, (unsigned long long)call->number);
        if (taken->request_hash != hash_of(&call->request))
            sim_fail("%s has changed request %llu", sim->name, (unsigned long long)call->number);
        note_if_resumed(call);
        CHAIN_REMOVE(&sim->unanswered, taken, link);
        free(taken);
    }
}

static void count(size_t *held, const struct call *call, enum call_wait wait)
{
    if (!call) return;
    if (call->work.wait != wait)
        sim_fail("request %llu names holder %d, but holder %d has it", (unsigned long long)call->number,
                 (int)call->work.wait, (int)wait);
    held[wait]++;
}

static void count_chain(size_t *held, struct call_chain calls, enum call_wait wait)
{
    CHAIN_EACH (call, &calls, link) count(held, call, wait);
}

static void count_all(const struct node *node, size_t *held)
{
    held[CALL_AWAITS_ENTRY] = node->pending->by_number.count;
    held[CALL_AWAITS_READ_TIME] = node->request.reads.queue.count - node->request.reads.remote.count;
    held[CALL_AWAITS_CHANGE] = node->watches->waiters.count;
    count_chain(held, node->watches->due, CALL_AWAITS_CHANGE);
    count_chain(held, node->pending->granted, CALL_AWAITS_STREAM);
    count_chain(held, node->disk.backups.calls, CALL_AWAITS_BACKUP);
    count_chain(held, node->request.jwt_callers.queue, CALL_AWAITS_JWT);
    count_chain(held, node->request.postponed.calls, CALL_AWAITS_RETRY);
    count_chain(held, node->pending->answered, CALL_UNHELD);
    CHAIN_EACH (unresolved, &node->pending->unresolved, link) count(held, unresolved->call, CALL_AWAITS_TTLS);
    CHAIN_EACH (question, &node->request.questions.all, link)
        count(held, question->call, question->kind->wait);
    CHAIN_EACH (request, &node->cluster.requests.list, link)
        if (request->state != CLUSTER_DONE) count(held, request->call, CALL_AWAITS_CLUSTER);
}

void judge_calls_held(const struct sim_node *sim)
{
    size_t held[CALL_WAITS] = {0}, named[CALL_WAITS] = {0};
    count_all(sim->node, held);
    CHAIN_EACH (taken, &sim->unanswered, link) note_if_resumed(taken->call);
    CHAIN_EACH (taken, &sim->unanswered, link) named[taken->call->work.wait]++;
    for (int wait = 0; wait < CALL_WAITS; wait++)
        if (held[wait] != named[wait])
            sim_fail("%s: %zu requests name holder %d, which has %zu", sim->name, named[wait], wait,
                     held[wait]);
}
