/* The judge: one more replica, that applies every entry the first time any node applies it, and knows what
 * clients were told and promised.
 *
 * Held after every turn of a node: the core's own invariants; one leader a term; every node applies the same
 * entries and comes to the same digest; no request is executed twice, or although it was said that nothing
 * was changed; no lease expires before what was promised; tokens only rise. Held of every answer: it is the
 * one that the log gives, at an index that lies after all that was acknowledged before the request. */
#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/lease/lease_dormant.h"
#include "coord/event.h"
#include "coord/issuer/issuer.h"
#include "coord/primitive/group/contract/group_views.h"
#include "coord/primitive/group/operations/heartbeats_check.h"
#include "coord/watch/watch.h"
#include "coord/txn/txn_read.h"
#include "coordd/watch/poll_filter.h"
#include "tests/sim/judges/believers.h"
#include "tests/sim/judges/ending_leases.h"
#include "tests/sim/judges/judge_calls.h"
#include "tests/sim/judges/judge_level.h"
#include "tests/sim/judges/judge_presence.h"
#include "tests/sim/judges/judge_znodes.h"
#include "tests/sim/judges/ledger.h"
#include "tests/sim/judges/promises.h"
#include "tests/sim/world/schemes.h"
#include "tests/support/rows_memory.h"

#include <stdlib.h>

enum { STORM = 64 /* ends in one entry: as many as it takes */ };

struct seen_entry {
    uint64_t term, digest;
    uint32_t chain;
    uint32_t locks[LOCKS]; /* hash of what lock.get says of each */
};

struct given { /* what the log answers to a request */
    enum outcome outcome;
    uint64_t token, index, tasks; /* tasks: hash of those that were handed out */
};

static struct {
    struct rows *rows;
    struct arena arena;
    struct seen_entry *entries; /* by index - first; the first has only the initial state */
    uint64_t first, last, capacity, time_ms;
    struct map requests; /* index of the entry -> number of the request */
    struct map executed; /* number -> struct given */
    struct map denied;   /* numbers of which it was said that nothing was changed */
    struct map leaders;  /* term -> node */
} judge;

void judge_open(void)
{
    judge.rows = rows_memory_new();
}

uint64_t judge_last(void)
{
    return judge.last;
}

uint64_t judge_first(void)
{
    return judge.first;
}

uint64_t judge_draw_revision(void)
{
    return world.acked ? judge.first + draw(world.acked - judge.first + 1) : 0;
}

static struct seen_entry *seen_at(uint64_t index)
{
    CHECK(index >= judge.first && index <= judge.last);
    return &judge.entries[index - judge.first];
}

size_t judge_leases(void)
{
    struct lease_row row;
    size_t count = 0;
    for (uint64_t from = 0; lease_next(judge.rows, &judge.arena, from, &row); from = row.id)
        count += row.kind != LEASE_SESSION;
    arena_reset(&judge.arena);
    return count;
}

struct rows *judge_rows(void)
{
    return judge.rows;
}

uint64_t judge_time_ms(void)
{
    return judge.time_ms;
}

const struct answer *judge_ask(const char *name, const char *line)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    struct apply apply;
    CHECK(operation);
    void *args = arena_alloc(&judge.arena, operation->args->size);
    struct setting setting = {operation->args, args, &judge.arena, 0, {0}};
    make_args(&setting, line);
    apply_begin(&apply, judge.rows, &judge.arena, judge.last, 0, judge.time_ms);
    coord_query(&apply, operation, args);
    return apply.answers.first;
}

/* --- what was promised --- */

void judge_promise(uint64_t lease, uint64_t until_ms)
{
    if (world.faults.wild_clocks) return;
    believers_promise(lease, until_ms);
    promises_add(lease, until_ms);
}

/* What is done when it expires may end others. */
static bool is_to_expire(const struct command *command, uint64_t lease)
{
    const struct lease_expire_args *args = command->args;
    const struct lease_expire_item *items = args->items.items;
    size_t i = 0;
    while (i < args->items.count && items[i].lease != lease) i++;
    return i < args->items.count;
}

static void check_expiry(const struct apply *apply, const struct command *command)
{
    static uint64_t dormant;
    uint64_t were_dormant = dormant;
    size_t ended = 0;
    dormant = lease_dormant_count(apply->rows);
    if (dormant > were_dormant) mark(MARK_LEASE_DORMANT);
    if (dormant < were_dormant && command->operation == operation_lease_heard) mark(MARK_LEASE_WOKEN);
    if (command->operation != operation_lease_expire) return;
    for (const struct lease_change *change = apply->lease_changes.first; change; change = change->link.next) {
        if (change->ttl_ms || !is_to_expire(command, change->lease)) continue;
        mark(MARK_LEASE_EXPIRED);
        if (++ended == STORM) mark(MARK_LEASE_STORM);
        promises_check_expiry(change->lease, apply->index);
    }
}

/* --- what a lock looks like --- */

/* How long somebody has waited depends on when one looks. */
static void forget_ages(const struct record *shape, void *data)
{
    for (size_t i = 0; i < shape->field_count; i++) {
        const struct field *field = &shape->fields[i];
        char *place = (char *)data + field->offset;
        struct list list = {0};
        if (strcmp(field->name, "waited_ms") == 0) memset(place, 0, sizeof(uint64_t));
        if (field->type == FIELD_LIST) memcpy(&list, place, sizeof list);
        for (size_t item = 0; item < list.count; item++)
            forget_ages(field->record, (char *)list.items + item * field->record->size);
    }
}

static uint32_t hash_of(const struct record *shape, const void *data)
{
    struct buffer bytes = {0};
    struct arena arena = {0};
    void *copy = record_copy(shape, data, &arena, NULL, NULL);
    forget_ages(shape, copy);
    record_encode(shape, copy, &bytes);
    uint32_t hash = (uint32_t)row_hash(SLICE("x"), buffer_slice(&bytes));
    buffer_free(&bytes);
    arena_free(&arena);
    return hash;
}

static void look_at_locks(uint64_t index, uint64_t term, struct seen_entry *seen)
{
    static const struct operation *get;
    if (!get) get = operation_by_name(SLICE("lock.get"));
    for (size_t i = 0; i < LOCKS; i++) {
        struct apply apply;
        char name = (char)('a' + i);
        void *args = arena_alloc(&judge.arena, get->args->size);
        struct setting setting = {get->args, args, &judge.arena, 0, {0}};
        CHECK(setting_text(&setting, record_field(get->args, SLICE("name")), slice_of(&name, 1)) &&
              setting_done(&setting));
        apply_begin(&apply, judge.rows, &judge.arena, index, term, judge.time_ms);
        coord_query(&apply, get, args);
        seen->locks[i] =
            apply.answers.first->shape ? hash_of(apply.answers.first->shape, apply.answers.first->data) : 0;
    }
}

/* --- entries --- */

/* Of the ids and tokens of the tasks in an answer. */
static uint64_t tasks_hash(const struct record *shape, const void *data)
{
    const struct field *field = shape ? record_field(shape, SLICE("tasks")) : NULL;
    uint64_t hash = 0;
    if (!field || field->type != FIELD_LIST) return 0;
    struct list tasks = view_list(shape, data, "tasks");
    for (size_t i = 0; i < tasks.count; i++) {
        const void *task = (const char *)tasks.items + i * field->record->size;
        hash = hash * 1000003 + view_id(field->record, task, "id");
        hash = hash * 1000003 + record_number(field->record, task, "token");
    }
    return hash;
}

static void note_answers(const struct apply *apply)
{
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        uint64_t number = (uint64_t)(uintptr_t)map_get(&judge.requests, answer->to_index);
        struct given *given = number ? map_get(&judge.executed, number) : NULL;
        uint64_t token = answer->shape ? record_number(answer->shape, answer->data, "token") : 0;
        if (answer->outcome == OUTCOME_CREATED && token) {
            if (token > apply->index)
                sim_fail("token %llu at entry %llu", (unsigned long long)token,
                         (unsigned long long)apply->index);
        }
        if (given)
            *given =
                (struct given){answer->outcome, token, apply->index, tasks_hash(answer->shape, answer->data)};
    }
}

static void note_request(struct command *command, uint64_t index)
{
    if (!command->origin || !command->request) return;
    if (command->request >> 62)
        command->request ^= command->origin << 20; /* a node's own: counted by process */
    if (map_get(&judge.executed, command->request))
        sim_fail("request %llu was executed twice, now in entry %llu", (unsigned long long)command->request,
                 (unsigned long long)index);
    if (map_get(&judge.denied, command->request))
        sim_fail("request %llu was executed in entry %llu although it was said that nothing was changed",
                 (unsigned long long)command->request, (unsigned long long)index);
    map_put(&judge.executed, command->request, memory_new(sizeof(struct given)));
    map_put(&judge.requests, index, (void *)(uintptr_t)command->request);
}

static void apply_entry(const struct raft_entry *entry, struct seen_entry *seen)
{
    if (entry->kind == RAFT_COMMAND) {
        struct command command;
        struct apply apply;
        if (!command_decode(entry->payload, &judge.arena, &command))
            sim_fail("entry %llu cannot be decoded", (unsigned long long)entry->index);
        if (command.time_ms < judge.time_ms)
            sim_fail("time fell at entry %llu", (unsigned long long)entry->index);
        judge.time_ms = command.time_ms;
        judge_time_entry(entry, command.time_ms);
        judge_level_entry(entry, &command);
        apply_begin(&apply, judge.rows, &judge.arena, entry->index, entry->term, command.time_ms);
        coord_apply(&apply, &command);
        ending_leases_begin_entry(&apply, &command);
        note_request(&command, entry->index);
        note_answers(&apply);
        check_expiry(&apply, &command);
        ledger_entry(&apply, &command);
        judge_presence_entry(&apply, &command);
        members_entry(&apply);
        judge_group_entry(&apply, &command);
        judge_queue_entry(&apply, &command);
        judge_small_entry(&apply);
        judge_znodes_entry(&apply, &command);
        judge_access_entry(&apply, &command);
        judge_commit_entry(&apply, &command);
        judge_time_set(entry, &command);
        ending_leases_end_entry(&apply);
        if (command.operation == operation_deferred) mark(MARK_PULSE_DONE);
        if (command.operation == operation_digest) mark(MARK_DIGEST_COMPARED);
    }
    seen->digest = rows_digest(judge.rows);
    look_at_locks(entry->index, entry->term, seen);
    arena_reset(&judge.arena);
    if (entry->index % 64 == 0) {
        coord_check(judge.rows, &judge.arena);
        arena_reset(&judge.arena);
    }
}

static void add_entry(uint64_t index, struct seen_entry seen)
{
    if (index - judge.first == judge.capacity) {
        judge.capacity = judge.capacity ? judge.capacity * 2 : 1024;
        judge.entries = memory_resize(judge.entries, judge.capacity * sizeof *judge.entries);
    }
    judge.last = index;
    *seen_at(index) = seen;
}

void judge_begin_at(uint64_t index)
{
    struct apply apply;
    apply_begin(&apply, judge.rows, &judge.arena, index, 1, 0);
    if (index) coord_skip_revisions(&apply, index - COORD_EMPTY_REVISION);
    struct seen_entry seen = {.term = 1, .digest = rows_digest(judge.rows)};
    look_at_locks(index, seen.term, &seen);
    arena_reset(&judge.arena);
    judge.first = index;
    add_entry(index, seen);
}

static void judge_entry(struct sim_node *sim, uint64_t index)
{
    struct arena arena = {0};
    struct raft_entry entry;
    const struct raft_entry *kept = raft_entry_at(sim->node->raft, index);
    if (!kept) {
        CHECK(raftlog_read(sim->node->contents.log, index, &arena, &entry) == 0);
        kept = &entry;
    }
    if (index == judge.last + 1) {
        struct seen_entry seen = {.term = kept->term, .chain = kept->chain};
        witness_applied(sim, kept);
        apply_entry(kept, &seen);
        add_entry(index, seen);
    } else if (seen_at(index)->chain != kept->chain) {
        sim_fail("%s applied another entry %llu than somebody before", sim->name, (unsigned long long)index);
    }
    arena_free(&arena);
}

/* --- after each turn --- */

static void check_leader(struct sim_node *sim, const struct raft_status *status)
{
    if (status->role != RAFT_LEADER) return;
    uint64_t before = (uint64_t)(uintptr_t)map_get(&judge.leaders, status->term);
    if (before && before != sim->id) sim_fail("two leaders in term %llu", (unsigned long long)status->term);
    if (!before) mark(MARK_LEADER_CHANGED);
    map_put(&judge.leaders, status->term, (void *)(uintptr_t)sim->id);
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node && &nodes[n] != sim && nodes[n].seen_leader) mark(MARK_TWO_LEADERS_OF_TERMS);
}

static void note_situations(struct sim_node *sim, const struct node *node)
{
    bool expiring = node->leader.expiry.stage != EXPIRY_IDLE;
    if (node->leader.exited_leader && node->leader.seen_role != RAFT_FOLLOWER) mark(MARK_LEADER_GONE);
    if (node->disk.saving.output.truncates && node->disk.saving.output.entry_count)
        mark(MARK_LOG_SUFFIX_REPLACED);
    if (sim->seen_expiring && sim->seen_leadership && !node->leader.term) mark(MARK_EXPIRY_ABORTED);
    if (sim->seen_session && !node->request.session.id) mark(MARK_SESSION_LOST);
    if (sim->seen_session != node->request.session.id)
        sim_trace("%s: session L%llx", sim->name, (unsigned long long)node->request.session.id);
    CHAIN_EACH (question, &node->request.questions.all, link)
        if (question->kind->wait == CALL_AWAITS_TTLS) mark(MARK_ANSWER_ASKED_FOR_LEASE);
    const struct proposal *queued = node->request.proposals.queued.first;
    if (queued && queued->session && !queued->term) mark(MARK_PROPOSAL_SENT_AGAIN);
    sim->seen_expiring = expiring;
    sim->seen_session = node->request.session.id;
    sim->seen_leadership = node->leader.term;
}

static bool change_is_open(void)
{
    for (size_t n = 1; n <= world.node_count; n++) {
        if (!nodes[n].node || !nodes[n].node->raft) continue;
        struct raft_status status = raft_status(nodes[n].node->raft);
        if (status.change_index > status.commit) return true;
    }
    return false;
}

void judge_applied(struct sim_node *sim)
{
    const struct node *node = sim->node;
    uint64_t first = sim->seen_applied + 1;
    if (first < node->view.first_index) {
        if (sim->seen_applied) mark(MARK_SNAPSHOT_INSTALLED);
        if (node->apply.index > judge.first && change_is_open()) mark(MARK_SNAPSHOT_DURING_CHANGE);
        first = node->view.first_index;
    }
    for (uint64_t index = first; index <= node->apply.index; index++) judge_entry(sim, index);
    sim->seen_applied = node->apply.index;
}

void judge_node(struct sim_node *sim)
{
    struct node *node = sim->node;
    if (!node->raft) return;
    struct raft_status status = raft_status(node->raft);
    raft_check(node->raft);
    if (draw(64) == 0) {
        lease_clock_check(node->leases);
        heartbeats_check(node->heartbeats);
    }
    witness_turn(sim);
    judge_presence_turn(sim);
    check_leader(sim, &status);
    judge_time_turn(sim);
    judge_elections(sim);
    judge_unanswered(sim);
    judge_level_turn(sim);
    sim->seen_leader = status.role == RAFT_LEADER;
    if (status.term < sim->seen_term) sim_fail("%s: the term fell", sim->name);
    bool saved =
        !node->disk.saving.blocked && !node->disk.saving.flushing; /* else it was never said to anybody */
    if (saved) sim->seen_term = status.term;
    if (node->apply.index > status.commit || status.commit > status.last_index)
        sim_fail("%s: applied %llu, committed %llu, last %llu", sim->name,
                 (unsigned long long)node->apply.index, (unsigned long long)status.commit,
                 (unsigned long long)status.last_index);
    if (node->view.first_index > larger(sim->seen_base, judge.first) + 1) {
        mark(MARK_LOG_TRIMMED);
        sim->seen_base = node->view.first_index - 1;
    }
    note_situations(sim, node);
    judge_applied(sim);
    promises_check_leader(sim);
    if (status.change_index != sim->seen_change) {
        if (status.change_index < sim->seen_change) mark(MARK_CHANGE_UNDONE);
        sim->seen_change = status.change_index;
    }
    if (node->apply.index && rows_digest(node->rows) != seen_at(node->apply.index)->digest)
        sim_fail("%s: another state after entry %llu", sim->name, (unsigned long long)node->apply.index);
    schemes_turn(sim);
}

/* --- answers --- */

void judge_denied(uint64_t number)
{
    if (map_get(&judge.executed, number))
        sim_fail("request %llu was answered \"nothing was changed\" after it was executed",
                 (unsigned long long)number);
    map_put(&judge.denied, number, &judge);
}

void judge_resumed(uint64_t first, uint64_t retry)
{
    map_put(&judge.executed, retry, map_get(&judge.executed, first));
}

static void check_read(const struct call *call, uint64_t acked_before)
{
    struct slice name;
    if (!call->request.stale && call->response.revision < acked_before)
        sim_fail("request %llu read state %llu although %llu was acknowledged before",
                 (unsigned long long)call->number, (unsigned long long)call->response.revision,
                 (unsigned long long)acked_before);
    if (strcmp(call->request.operation->name, "lock.get") != 0 || !call->response.shape ||
        !call->response.revision)
        return;
    memcpy(&name,
           (const char *)call->request.args +
               record_field(call->request.operation->args, SLICE("name"))->offset,
           sizeof name);
    if (name.size != 1 || name.data[0] < 'a' || name.data[0] >= 'a' + LOCKS) return;
    uint32_t hash = hash_of(call->response.shape, call->response.result);
    if (hash != seen_at(call->response.revision)->locks[name.data[0] - 'a'])
        sim_fail("request %llu read something else of lock %c than state %llu had",
                 (unsigned long long)call->number, name.data[0], (unsigned long long)call->response.revision);
}

void judge_query(const struct call *call, uint64_t time_ms)
{
    struct apply apply;
    bool polled = (call->request.since_given || call_waits_settled(call)) &&
                  call->response.outcome == OUTCOME_UNCHANGED;
    if (!call_is_read(call) || (call->request.operation->flags & OPERATION_AT_LEADER) ||
        !call->response.revision || call->response.revision != judge.last ||
        !(call->response.outcome == OUTCOME_OK || call->response.shape || polled))
        return;
    apply_begin(&apply, judge.rows, &judge.arena, judge.last, seen_at(judge.last)->term, time_ms);
    if (call->request.read_only)
        txn_read(&apply, call->request.args, call->request.guard);
    else
        coord_query(&apply, call->request.operation, call->work.args);
    struct answer *answer = apply.answers.first;
    if (call->request.since_given && answer->outcome == OUTCOME_UNCHANGED) answer->outcome = OUTCOME_OK;
    if (polled && answer->outcome == OUTCOME_LEASE_OVER)
        sim_fail("request %llu was told that nothing has changed of a lease that is over",
                 (unsigned long long)call->number);
    bool same =
        polled || (answer->outcome == call->response.outcome && answer->shape == call->response.shape &&
                   (!answer->shape || hash_of(answer->shape, answer->data) ==
                                          hash_of(call->response.shape, call->response.result)));
    if (!same)
        sim_fail("request %llu (%s) was told something else than state %llu says",
                 (unsigned long long)call->number, call->request.operation->name,
                 (unsigned long long)call->response.revision);
    mark(MARK_QUERY_COMPARED);
    arena_reset(&judge.arena);
}

/* A filtered list may be the same after an event. The judge has no earlier states to compare, but knows that every
 * event changes a shard that has had an owner. */
static bool must_end_poll(const struct call *call, const struct event *event)
{
    struct apply apply;
    if (!poll_is_filtered(call)) return true;
    if (call->request.operation->result != &group_shards_record) return false;
    apply_begin(&apply, judge.rows, &judge.arena, judge.last, seen_at(judge.last)->term, event->time_ms);
    coord_query(&apply, call->request.operation, call->request.args);
    if (apply.answers.first->outcome != OUTCOME_OK) return false;
    const struct list *shards = &((const struct group_shards *)apply.answers.first->data)->shards;
    const struct group_shard_view *views = shards->items;
    for (size_t i = 0; i < shards->count; i++)
        if (views[i].token && views[i].number == record_number(event->shape, event->data, "number"))
            return true;
    return false;
}

void judge_unchanged(const struct call *call, uint64_t since)
{
    struct watch_request request = {0};
    struct event *events;
    bool polled = call->request.since_given && call->response.outcome == OUTCOME_UNCHANGED &&
                  !record_number(call->request.operation->args, call->request.args, "at_time") &&
                  !record_number(call->request.operation->args, call->request.args,
                                 "at"); /* what was does not change */
    if (!polled || call->response.revision != judge.last || since < events_floor(judge.rows)) return;
    if (!since && !strchr(call->request.operation->object, '*'))
        return; /* it was not there, and is not there again */
    watch_object(&request, &judge.arena, call->request.operation, call->request.args);
    for (; (events = events_next(judge.rows, &judge.arena, since)); since = events->revision)
        for (const struct event *event = events; event; event = event->link.next)
            if (watch_scope_holds(&request.scopes[0], event->path) && must_end_poll(call, event))
                sim_fail("request %llu (%s) was told that nothing has changed, but %.*s has at %llu",
                         (unsigned long long)call->number, call->request.operation->name,
                         SLICE_ARGS(event->path), (unsigned long long)event->revision);
    arena_reset(&judge.arena);
}

void judge_told(uint64_t number, const struct call *call, uint64_t acked_before)
{
    if (call->request.operation->kind != OPERATION_COMMAND || call->request.read_only) {
        check_read(call, acked_before);
        return;
    }
    const struct given *given = map_get(&judge.executed, number);
    uint64_t token =
        call->response.shape ? record_number(call->response.shape, call->response.result, "token") : 0;
    bool refused =
        call->response.outcome == OUTCOME_UNAUTHENTICATED || call->response.outcome == OUTCOME_FORBIDDEN;
    if (refused && !given) return; /* by the state, without an entry */
    if (call->response.outcome == OUTCOME_SENSELESS && !given &&
        issuer_keys_error(call->request.operation, call->request.args))
        return;
    if (!given || !given->index)
        sim_fail("request %llu was answered, but the log does not", (unsigned long long)number);
    if (refused && given->index == call->response.revision && outcome_facts(given->outcome)->status >= 400 &&
        judge_access_interrupted(given->index))
        return; /* The right came back after the node had decided to end the wait. */
    if (given->index != call->response.revision || given->outcome != call->response.outcome ||
        given->token != token || given->tasks != tasks_hash(call->response.shape, call->response.result))
        sim_fail("request %llu was told %d at %llu (token %llu), the log says %d at %llu (token %llu)",
                 (unsigned long long)number, (int)call->response.outcome,
                 (unsigned long long)call->response.revision, (unsigned long long)token, (int)given->outcome,
                 (unsigned long long)given->index, (unsigned long long)given->token);
    if (call->response.revision <= acked_before)
        sim_fail("request %llu took place at %llu, but %llu was acknowledged before it began",
                 (unsigned long long)number, (unsigned long long)call->response.revision,
                 (unsigned long long)acked_before);
}

void judge_end(void)
{
    judge_queue_end();
    coord_check(judge.rows, &judge.arena);
}
