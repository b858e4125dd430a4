// links: api lib support
/* Random commands of all primitives, drawn from their tables: inside and outside of transactions, with and
 * without Idempotency-Keys and fences, and what nodes propose. Two replicas do the same: one keeps its rows,
 * the other begins anew from a copy of them now and then, and its memory is dirty. After each entry: every
 * invariant of the state, the same answers, events, changes of leases and rows on both; and every request is
 * answered once or has a row that waits. Some lives begin at a lower level, which rises on the way.
 *
 * The second case draws its requests with random_crossing.h. Both minimize a failure (random_search.h). */
#include <stdint.h>

static uint64_t kept_bytes;
#define EVENT_BYTES_KEPT kept_bytes
#include "coord/event.c"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/coord.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/cluster.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/lease/lease.h"
#include "coord/txn/txn.h"
#include "coord/txn/txn_read.h"
#include "coord/grant/wait.h"
#include "tests/support/arguments.h"
#include "tests/support/rows_memory.h"
#include "tests/support/short_history.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/engine/entries_kept.h"
#include "tests/unit/engine/former_limits.h"
#include "tests/unit/engine/random_crossing.h"
#include "tests/unit/engine/random_guests.h"
#include "tests/unit/engine/random_search.h"
#include "tests/unit/lock/random_locks.h"
#include "tests/unit/lock/told_text.h"
#include "tests/support/small_slices.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    TEXT_MAX = 512,
    STEPS = 250,
    CROSSED_STEPS = 100,
    CROSSED_SEEDS = 800,
    INDEX_MAX = 8192,
    LEASES = 6,
    TOKENS = 8,
    TASKS = 12,
    NODES = 2,
    TRIES = 50,
    LOST = 4
};

struct replica {
    struct rows *rows;
    struct arena arena;
    struct buffer told; /* all that the last entry gave, as bytes */
};

/* An answer that nobody read: its node takes back what was granted, perhaps twice. */
struct lost {
    const struct operation *undo;
    void *args;
    struct arena arena;
};

struct world {
    struct replica replicas[2];
    struct lost lost[LOST];
    struct buffer keyed[LOST]; /* requests with keys, which come again */
    struct arena arena;
    uint64_t index, random, time_ms, term;
    uint64_t leases[LEASES], tokens[TOKENS], sessions[NODES];
    size_t lease_count, token_count;
    const struct primitive *favourite; /* NULL: none */
    bool locks;                        /* most requests are for locks, by random_locks.h */
    bool lengthy;                      /* names and keys are as long as they may be */
    bool
        tight; /* Most entries begin with their budget of bytes almost spent, so they leave work for later. */
    uint64_t bytes_moved;      /* With which the current entry begins. */
    bool waits[INDEX_MAX];     /* by index: not answered yet */
    bool continues[INDEX_MAX]; /* deferred work completes it, so it has no row that waits */
    bool gone[INDEX_MAX];      /* its client went away */
    const struct operation *asked[INDEX_MAX];
    struct crossing crossing; /* Its `send` is NULL in the first case. */
    bool checks_rarely;       /* The invariants cost more than the entries, and most violations last. */
    const struct answer *own; /* The response to the last request, or NULL if it waits. */
};

static struct world *world;

static uint64_t draw(uint64_t below)
{
    world->random = world->random * 6364136223846793005u + 1442695040888963407u;
    return (world->random >> 33) % below;
}

/* --- arguments from tables --- */

static bool some_lease(struct known_value *value)
{
    uint64_t which = draw(LEASES + 1);
    value->number = which < world->lease_count ? world->leases[which] : 1 + draw(world->index << 20);
    return value->number > 0;
}

static bool some_number(const struct field *field, struct known_value *value)
{
    bool token = strcmp(field->name, "token") == 0 || strcmp(field->name, "if_match") == 0;
    token |= strcmp(field->name, "number") == 0 && !field->max; /* of a broadcast: an entry's index too */
    bool known = token && world->token_count && draw(8);
    value->number = known ? world->tokens[draw(world->token_count)] : field->max;
    return known || (field->max && !draw(40));
}

/* Tasks have numbers for names: one that was given, or the next. */
static bool some_task(struct known_value *value)
{
    struct key key = key_of(KEY_TASK_ID);
    uint64_t known = rows_number(world->replicas[0].rows, key_slice(&key));
    uint64_t newest = known > TASKS && draw(4) ? known - TASKS : 0;
    value->number = newest + 1 + draw(known - newest + 1);
    return true;
}

/* One that begins as others do, or with bytes that are no text. */
static bool some_text(const struct field *field, struct known_value *value)
{
    char text[TEXT_MAX] = {(char)('a' + draw(3)), 'b'};
    bool lengthy = world->lengthy && field->max > 1 && field->max <= sizeof text;
    if (lengthy) memset(text, *text, field->max);
    if (field->type == FIELD_BYTES && !draw(4)) text[0] = (char)draw(256);
    value->text = arena_copy(&world->arena, slice_of(text, lengthy ? field->max : 2));
    return field->min <= 1 && (lengthy || !draw(6));
}

static bool some_error(struct known_value *value)
{
    value->text = arena_printf(&world->arena, "%0*d", 1000 + (int)draw(100), 1);
    return true;
}

static bool knows(struct drawing *drawing, const struct record *record, const struct field *field,
                  struct known_value *value)
{
    (void)drawing;
    *value = (struct known_value){0};
    bool member = record_field(record, SLICE("group")), queue = record_field(record, SLICE("queue"));
    bool task = strcmp(field->name, "id") == 0 && !member && (queue || field->type != FIELD_NAME);
    if (field->type == FIELD_LEASE || field->type == FIELD_LEASES) return some_lease(value);
    if (task || strcmp(field->name, "after") == 0) return some_task(value);
    if (strcmp(field->name, "error") == 0 && draw(2)) return some_error(value);
    if (field->type == FIELD_UINT) return some_number(field, value);
    return field->type != FIELD_DURATION && some_text(field, value);
}

static uint64_t one_in;

static void begin(struct drawing *drawing, const struct record *record)
{
    (void)drawing, (void)record;
    one_in = draw(3) ? 3 : 12; /* many fields make more sense when few of them are given */
}

static bool gives(struct drawing *drawing, const struct record *record, const struct field *field)
{
    (void)record;
    if (strcmp(field->name, "wait") == 0) return !draw(drawing->depth ? 40 : 2);
    return !draw(one_in);
}

/* Of depth 0: any that a client may ask for; deeper: what may stand in a transaction. Every second life is
 * mostly about one primitive. */
static const struct operation *draw_operation(unsigned depth)
{
    const struct operation *drawn = NULL;
    uint64_t count = 0;
    bool favourite = world->favourite && draw(8);
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            bool usable = depth ? operation_in_txn(operation)
                                : grant_has_undo(operation) ||
                                      (operation->path && (operation->kind == OPERATION_COMMAND ||
                                                           operation->kind == OPERATION_QUERY));
            bool txn = operation == &txn_primitive.operations[0];
            if (!usable || (txn && depth > 2)) continue;
            if (favourite && primitives[p] != world->favourite && !(txn && !depth)) continue;
            uint64_t weight = txn && !depth ? (favourite ? 4 : 12) : 1;
            count += weight;
            if (draw(count) < weight) drawn = operation;
        }
    return drawn;
}

static const struct operation *draw_part(struct drawing *drawing, const struct field *field)
{
    const struct operation *operation = draw_operation(drawing->depth);
    while (strcmp(field->name, "if") == 0 && operation->kind != OPERATION_QUERY)
        operation = draw_operation(drawing->depth);
    return operation;
}

static void *draw_locks(const struct operation **operation, bool waits)
{
    struct lock_lines lines = {draw, world->replicas[0].rows, &world->arena, world->index};
    return lock_request_drawn(&lines, waits, operation);
}

/* A transaction of such requests. */
static void *draw_lock_txn(void)
{
    const struct record *record = txn_primitive.operations[0].args;
    struct setting setting = {
        .record = record, .data = arena_alloc(&world->arena, record->size), .arena = &world->arena};
    for (uint64_t count = 1 + draw(3); count--;) {
        const struct operation *operation;
        const void *drawn = draw_locks(&operation, false);
        if (!drawn || !operation_in_txn(operation)) continue;
        void *args = setting_operation(&setting, record_field(record, SLICE("then")),
                                       slice_text(operation->name), &operation);
        memcpy(args, drawn, operation->args->size);
    }
    return setting_done(&setting) ? setting.data : NULL;
}

static uint64_t some_holder(char name)
{
    struct lock_lines lines = {draw, world->replicas[0].rows, &world->arena, world->index};
    uint64_t lease;
    return token_of(&lines, name, &lease);
}

static void *draw_args(const struct operation *operation)
{
    struct drawing drawing = {.draw = draw,
                              .begin = begin,
                              .gives = gives,
                              .knows = knows,
                              .inner = draw_part,
                              .time_ms = world->time_ms,
                              .arena = &world->arena};
    for (int try = 0; try < TRIES; try++) {
        void *args = arena_alloc(&world->arena, operation->args->size);
        if (arguments_draw(&drawing, operation->args, args)) return args;
    }
    return NULL;
}

/* --- doing it on both --- */

static void soil(struct arena *arena)
{
    arena_reset(arena);
    memset(arena_alloc(arena, 4096), 0xa5, 4096);
}

static void show(const char *title, const struct record *shape, const void *data)
{
    struct buffer json = {0};
    if (shape) record_json(shape, data, &(struct json){&json, false});
    buffer_add_byte(&json, 0);
    printf("%s %s\n", title, (const char *)json.data);
    fflush(stdout);
    buffer_free(&json);
}

static void show_request(const struct operation *operation, const void *args)
{
    if (!getenv("SHOW")) return;
    printf("%" PRIu64 " (level %" PRIu64 ") ", world->index, level_of(world->replicas[0].rows));
    show(operation->name, operation->args, args);
}

static void receive(const struct answer *answer, const struct operation *asked)
{
    struct requests *requests = &world->crossing.requests;
    const struct outcome_facts *outcome = outcome_facts(answer->outcome);
    if (answer->to_index == world->index) world->own = answer;
    if (requests->focus && asked && outcome->status < 300 &&
        primitive_of(asked) == primitive_of(requests->focus))
        requests_learn(requests, answer->shape, answer->data);
    if (!getenv("SHOW")) return;
    printf("    -> %" PRIu64 " %.*s ", answer->to_index, SLICE_ARGS(answer->detail));
    show(outcome->code, answer->shape, answer->data);
}

static void apply_on(struct replica *replica, struct slice payload, struct apply *apply)
{
    struct command command;
    soil(&replica->arena);
    apply_begin(apply, replica->rows, &replica->arena, world->index, world->term, world->time_ms);
    apply->bytes_moved = world->bytes_moved;
    CHECK(command_decode(arena_copy(&replica->arena, payload), &replica->arena, &command));
    coord_apply(apply, &command);
    replica->told.size = 0;
    tell_answers(&replica->told, apply->answers.first);
    for (const struct lease_change *change = apply->lease_changes.first; change; change = change->link.next)
        buffer_printf(&replica->told, "\nlease %llx %llu %llu", (unsigned long long)change->lease,
                      (unsigned long long)change->ttl_ms, (unsigned long long)change->generation);
    events_complete(replica->rows, &replica->arena, apply->events.first);
    tell_events(&replica->told, apply->events.first);
}

static void lose(const struct answer *answer)
{
    const struct operation *asked = world->asked[answer->to_index];
    struct lost *lost = &world->lost[draw(LOST)];
    if (!asked || !grant_has_undo(asked) || answer->shape != asked->result || answer->offered || draw(4))
        return;
    lost->undo = operation_by_code(asked->grant->undo);
    arena_reset(&lost->arena);
    void *args = grant_undo(&world->arena, asked, answer->data, answer->to_index).args;
    lost->args = record_copy(lost->undo->args, args, &lost->arena, NULL, NULL);
}

static void note_answers(const struct apply *apply)
{
    bool own = false;
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        if (answer->to_index == world->index) {
            CHECK(!own);
            own = true;
        } else {
            CHECK(answer->to_index < world->index && world->waits[answer->to_index]);
            world->waits[answer->to_index] = answer->offered; /* answered once its node has taken it */
        }
        receive(answer, world->asked[answer->to_index]);
        lose(answer);
        uint64_t token = answer->shape ? record_number(answer->shape, answer->data, "token") : 0;
        if (!token && answer->shape) token = record_number(answer->shape, answer->data, "revision");
        if (token) world->tokens[world->token_count < TOKENS ? world->token_count++ : draw(TOKENS)] = token;
    }
    world->waits[world->index] = !own;
    world->continues[world->index] = apply->unfinished == world->index;
    for (const struct lease_change *change = apply->lease_changes.first; change; change = change->link.next)
        if (change->ttl_ms && !draw(2))
            world->leases[world->lease_count < LEASES ? world->lease_count++ : draw(LEASES)] = change->lease;
}

static bool has_row(enum key_kind kind, uint64_t index)
{
    struct key key = key_of(kind);
    struct slice value;
    key_number(&key, index);
    return rows_get(world->replicas[0].rows, key_slice(&key), &value);
}

/* Every request waits in the rows until it is answered, or nobody waits for the answer any more. */
static void look_at_waits(void)
{
    for (uint64_t index = 1; index <= world->index; index++) {
        if (world->continues[index]) continue;
        if (has_row(KEY_WAIT, index)) CHECK(world->waits[index] && !world->gone[index]);
        if (has_row(KEY_RETRY_WAIT, index)) CHECK(has_row(KEY_WAIT, index));
        if (world->waits[index] && !world->gone[index]) CHECK(has_row(KEY_WAIT, index));
    }
}

static uint64_t level(void)
{
    return level_of(world->replicas[0].rows);
}

/* Gives the command and its parts the values that make their rows large. */
static void enlarge(const struct operation *operation, const void *args)
{
    const struct operation_item *part;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++) enlarge(part->operation, part->args);
    for (size_t i = 0; i < operation->args->field_count; i++) {
        const struct field *field = &operation->args->fields[i];
        if (field->type != FIELD_JSON || field->level > level() || field->max < MOVED_ROW_MIN + 2 ||
            field->flags & (FIELD_HIDDEN | FIELD_STRING_MAP | FIELD_EITHER))
            continue;
        struct slice value = arena_printf(&world->arena, "\"%0*d\"", MOVED_ROW_MIN, 0);
        memcpy((char *)args + field->offset, &value, sizeof value);
    }
}

static void keep_entry(struct slice payload, const struct apply *apply)
{
    uint64_t digest = rows_digest(apply->rows) + (level() >= 6 ? apply->bytes_moved : 0);
    if (entries_are_bulky()) {
        entry_kept(world->index, 0, world->bytes_moved, slice_of(NULL, 0), 0);
        digest += apply->budget_spent;
    }
    entry_kept(world->index, world->term, world->time_ms, payload, digest);
}

static void apply_command(const struct operation *operation, const void *args, uint64_t origin)
{
    if (entries_are_bulky()) {
        args = record_copy(operation->args, args, &world->arena, NULL, NULL);
        enlarge(operation, args);
    }
    struct buffer payload = {0};
    struct command command = {world->time_ms, operation, origin, origin ? 7 : 0, args, {0}};
    struct apply applies[2];
    uint64_t random = world->random;
    if (world->crossing.send && level() >= 5 && !draw(3)) command.present = (struct list){world->sessions, 1};
    command_encode_at(&command, level(), &payload);
    world->index++;
    show_request(operation, args);
    CHECK(world->index < INDEX_MAX);
    if (world->tight)
        world->bytes_moved = draw(4) ? (uint64_t)(draw(4) ? MOVED_DEFER : MOVED_STOP) + 200 - draw(1000) : 0;
    for (int i = 0; i < 2; i++) apply_on(&world->replicas[i], buffer_slice(&payload), &applies[i]);
    CHECK(slice_equal(buffer_slice(&world->replicas[0].told), buffer_slice(&world->replicas[1].told)));
    CHECK(rows_digest(world->replicas[0].rows) == rows_digest(world->replicas[1].rows));
    if (entries_file()) keep_entry(buffer_slice(&payload), &applies[0]);
    note_answers(&applies[0]);
    if (!world->checks_rarely || world->index % 16 == 0) {
        for (int i = 0; i < (world->crossing.send ? 1 : 2); i++)
            coord_check(world->replicas[i].rows, &world->replicas[i].arena);
        look_at_waits();
    }
    world->random = random; /* The rest of the step does not depend on this entry, which helps to minimize. */
    buffer_free(&payload);
}

static void renew(struct apply *apply, const struct operation *operation, const void *args)
{
    if (access_admits(apply, operation, args)) operation->renews(apply, args);
    if (apply->answers.first) return;
    for (size_t i = 0; i < apply->renewal_count; i++)
        apply->renewals[i].renewed = lease_get(apply, apply->renewals[i].lease, &(struct lease_row){0});
    operation->renewed(apply, args, apply->renewals, apply->renewal_count);
}

static void question(const struct guarded_args *guard)
{
    const struct operation_item *item = guard->operation.items;
    show_request(operation_guarded, guard);
    for (int i = 0; i < 2; i++) {
        struct replica *replica = &world->replicas[i];
        struct apply apply;
        uint64_t before = rows_digest(replica->rows);
        soil(&replica->arena);
        apply_begin(&apply, replica->rows, &replica->arena, world->index, world->term, world->time_ms);
        apply.caller = guard->by;
        if (item->operation->kind == OPERATION_QUERY)
            coord_query(&apply, item->operation, item->args);
        else if (item->operation->kind == OPERATION_RENEWAL)
            renew(&apply, item->operation, item->args);
        else
            txn_read(&apply, item->args, guard);
        if (!i) receive(apply.answers.first, item->operation);
        replica->told.size = 0;
        tell_answers(&replica->told, apply.answers.first);
        CHECK(rows_digest(replica->rows) == before && !apply.events.first && !apply.lease_changes.first);
    }
    CHECK(slice_equal(buffer_slice(&world->replicas[0].told), buffer_slice(&world->replicas[1].told)));
}

/* --- steps --- */

static uint64_t draw_origin(void)
{
    return draw(3) ? world->sessions[draw(NODES)] : 0;
}

static void client(void)
{
    const struct operation *operation = draw_operation(0);
    bool locks = world->locks && draw(10);
    bool txn = locks && !draw(8);
    if (txn) operation = &txn_primitive.operations[0];
    void *args = txn ? draw_lock_txn() : locks ? draw_locks(&operation, true) : draw_args(operation);
    struct operation_item item = {operation, args};
    if (!item.args || operation_level(operation, item.args) > level()) return;
    if (!keeps_former_limits(operation->name, operation->args, item.args, level())) return;
    if (operation->kind == OPERATION_QUERY) {
        question(&(struct guarded_args){.operation = {&item, 1}});
        return;
    }
    struct guarded_args guarded = {.operation = {&item, 1}, .by = guest_drawn(draw, world->replicas[0].rows)};
    if (!draw(3) && operation_in_txn(operation))
        guarded.retry_key = arena_printf(&world->arena, "k%llu", (unsigned long long)draw(16));
    if (!draw(locks ? 12 : 4) && world->token_count) {
        guarded.fence_lock = draw(2) ? SLICE("a") : SLICE("b");
        guarded.fence_token = world->tokens[draw(world->token_count)];
        if (draw(2)) guarded.fence_token = some_holder((char)*guarded.fence_lock.data);
    }
    bool guard = guarded.retry_key.size || guarded.fence_lock.size || guarded.by;
    if (guarded.retry_key.size && !draw(3)) {
        struct buffer *keyed = &world->keyed[draw(LOST)];
        keyed->size = 0;
        record_encode_at(operation_guarded->args, &guarded, level(), keyed);
    }
    int times = guard && !draw(4) ? 2 : 1;
    while (times--) {
        world->asked[world->index + 1] = operation;
        apply_command(guard ? operation_guarded : operation, guard ? (const void *)&guarded : item.args,
                      draw_origin());
    }
}

static void expire_some(void)
{
    struct lease_expire_item items[4];
    struct lease_expire_args args = {draw(8) ? world->term : world->term - 1, {items, 0}};
    struct lease_row row;
    for (uint64_t from = 0;
         args.items.count < 4 && lease_next(world->replicas[0].rows, &world->arena, from, &row);
         from = row.id)
        if (!draw(3))
            items[args.items.count++] = (struct lease_expire_item){row.id, draw(5) ? row.generation : 1};
    apply_command(operation_lease_expire, &args, 0);
}

/* What the leader's lease clock proposes between expiries. */
static void checkpoint_one(void)
{
    struct lease_row row;
    if (!lease_next(world->replicas[0].rows, &world->arena, draw(world->index) << LEASE_ENTRY_BITS, &row))
        return;
    struct lease_silent_item item = {row.id, row.generation, row.ttl_ms};
    if (draw(2))
        apply_command(operation_lease_silent,
                      &(struct lease_silent_args){
                          world->term, {&item, 1}, level() >= LEASE_AGING_LEVEL ? world->index : 0},
                      0);
    else
        apply_command(operation_lease_heard, &(struct lease_heard_args){{&row.id, 1}}, 0);
}

/* What a leader says it observed of members, some of whom are others by now. */
static void observe_some(void)
{
    struct observe_item items[6];
    struct group_observe_args args = {draw(8) ? world->term : world->term - 1, {items, 0}};
    struct apply reading;
    struct key from = key_of(KEY_MEMBER);
    struct slice name;
    struct member member;
    apply_begin(&reading, world->replicas[0].rows, &world->arena, world->index, world->term, world->time_ms);
    while (args.items.count < 6 && member_next_of_all(&reading, &from, &name, &member))
        if (member.lease && draw(3))
            items[args.items.count++] = (struct observe_item){
                member.lease, draw(8) ? member.token : 1, OBSERVED_SILENT + draw(4), HEALTH_PASS + draw(3)};
    if (args.items.count) apply_command(operation_group_observe, &args, 0);
}

static void open_session(void)
{
    struct lease_session_args args = {1 + draw(NODES), world->index, 10000};
    apply_command(operation_lease_session, &args, 0);
    world->sessions[args.node - 1] = lease_session_of(world->replicas[0].rows, args.node);
}

static void cancel(void)
{
    struct wait_cancel_args args = {0, draw(2) ? END_TIMEOUT : END_CLIENT_GONE, false};
    for (int try = 0; try < 200 && !(args.index && world->waits[args.index]); try++)
        args.index = 1 + draw(world->index);
    if (args.reason == END_CLIENT_GONE) world->gone[args.index] = true;
    apply_command(operation_wait_cancel, &args, 0);
}

static uint64_t some_offer(void)
{
    for (uint64_t index = world->index; index; index--)
        if (has_row(KEY_OFFER, index) && draw(2)) return index;
    return 1 + draw(world->index);
}

static void ask_again(void)
{
    struct slice keyed = buffer_slice(&world->keyed[draw(LOST)]);
    void *guarded = arena_alloc(&world->arena, operation_guarded->args->size);
    if (!keyed.size) return;
    CHECK(record_decode(operation_guarded->args, guarded, keyed, &world->arena));
    world->asked[world->index + 1] = operation_part(operation_guarded, guarded, 0)->operation;
    apply_command(operation_guarded, guarded, draw_origin());
}

static void take_or_undo(void)
{
    const struct lost *lost = &world->lost[draw(LOST)];
    if (level() == LEVEL_OLDEST) return;
    if (draw(2))
        apply_command(operation_wait_take, &(struct wait_take_args){some_offer()}, 0);
    else if (lost->undo)
        apply_command(lost->undo, lost->args, 0);
}

static void catch_up(void)
{
    struct replica *second = &world->replicas[1];
    struct rows *copy = rows_memory_clone(world->replicas[0].rows);
    rows_memory_free(second->rows);
    second->rows = copy;
}

static void read_history(void)
{
    struct event *events;
    uint64_t after = events_floor(world->replicas[0].rows);
    for (int i = 0; i < 2; i++) {
        struct replica *replica = &world->replicas[i];
        replica->told.size = 0;
        soil(&replica->arena);
        for (uint64_t at = after; (events = events_next(replica->rows, &replica->arena, at));
             at = events->revision)
            tell_events(&replica->told, events);
    }
    CHECK(slice_equal(buffer_slice(&world->replicas[0].told), buffer_slice(&world->replicas[1].told)));
}

static struct crossed_response send_crossed(const struct guarded_args *request)
{
    struct guarded_args guard = *request;
    const struct operation_item *item = guard.operation.items;
    if (level() < ACCESS_LEVEL) guard.by = NULL;
    if (operation_level(operation_guarded, &guard) > level()) return (struct crossed_response){0};
    uint64_t random = world->random;
    world->own = NULL;
    if (item->operation->kind != OPERATION_COMMAND || txn_is_read_only(item->operation, item->args, &guard)) {
        question(&guard);
    } else {
        if (guard.retry_key.size) {
            struct buffer *keyed = &world->keyed[draw(LOST)];
            keyed->size = 0;
            record_encode_at(operation_guarded->args, &guard, level(), keyed);
        }
        world->asked[world->index + 1] = item->operation;
        apply_command(operation_guarded, &guard, world->sessions[draw(NODES)]);
    }
    world->random = random;
    return (struct crossed_response){world->index, world->own};
}

static void crossed_client(void)
{
    uint64_t random = world->random;
    if (!has_row(KEY_LEASE, world->sessions[0]) || !has_row(KEY_LEASE, world->sessions[1])) open_session();
    world->random = random;
    if (draw(4)) {
        crossing_request(&world->crossing);
        return;
    }
    for (int try = 0; try < 8 && !crossing_invalidate(&world->crossing); try++) {
    }
}

static void step(void)
{
    struct rows *rows = world->replicas[0].rows;
    uint64_t dice = draw(100);
    if (entries_are_bulky() && !draw(25))
        checkpoint_one();
    else if (world->crossing.send && (dice < 62 || !draw(3)))
        crossed_client();
    else if (dice < 62)
        client();
    else if (dice < 65)
        ask_again();
    else if (dice < 70)
        take_or_undo();
    else if (dice < 74)
        expire_some();
    else if (dice < 75)
        observe_some();
    else if (dice < 77)
        open_session();
    else if (dice < 82)
        cancel();
    else if (dice < 90 && coord_has_deferred(rows))
        apply_command(operation_deferred, &(struct deferred_args){0}, 0);
    else if (dice < 95) {
        if (!draw(12)) world->time_ms += 11 * 60 * 1000;
        if (coord_timer_ms(rows) <= world->time_ms)
            apply_command(operation_timer, &(struct timer_args){0}, 0);
    } else if (dice < 96)
        world->term++;
    else if (dice < 98)
        catch_up();
    else if (level() < LEVEL_NEWEST && !entries_file() && !draw(3))
        apply_command(operation_cluster_raise,
                      &(struct level_raise_args){level() + 1 + draw(LEVEL_NEWEST - level())}, 0);
    else
        read_history();
    world->time_ms += draw(400);
    if (!draw(5)) world->index++; /* entries of others */
    arena_reset(&world->arena);
}

static bool has_commands(const struct primitive *primitive)
{
    bool commands = false, queries = false;
    for (size_t i = 0; i < primitive->operation_count; i++) {
        const struct operation *operation = &primitive->operations[i];
        commands |= operation->path && operation->kind == OPERATION_COMMAND;
        queries |= operation_in_txn(operation) && operation->kind == OPERATION_QUERY;
    }
    return commands && queries;
}

/* coord_check then compares the quota's counters with the rows of every kind of object. */
static void limit_everything(uint64_t max_bytes)
{
    const struct operation *put = operation_by_name(SLICE("quota.put"));
    struct setting setting = {
        .record = put->args, .data = arena_alloc(&world->arena, put->args->size), .arena = &world->arena};
    CHECK(setting_text(&setting, record_field(put->args, SLICE("name")), SLICE("all")) &&
          setting_text(&setting, record_field(put->args, SLICE("paths")), SLICE("/*")) &&
          setting_uint(&setting, record_field(put->args, SLICE("max_bytes")), max_bytes));
    apply_command(put, setting.data, 0);
}

/* At the end, the cluster reaches the newest level, and its deferred work must end before INDEX_MAX. */
static void settle(void)
{
    world->tight = world->checks_rarely = false;
    world->bytes_moved = 0;
    uint64_t last = entries_file() ? entries_level() : LEVEL_NEWEST;
    apply_command(operation_cluster_raise, &(struct level_raise_args){last}, 0);
    while (coord_has_deferred(world->replicas[0].rows))
        apply_command(operation_deferred, &(struct deferred_args){0}, 0);
}

static void live(uint64_t seed, const bool *omitted, bool crosses)
{
    uint64_t first = seed % 2 ? LEVEL_OLDEST : seed % 4 ? LEVEL_NEWEST - 1 : LEVEL_NEWEST;
    if (crosses)
        first = (uint64_t[]){LEVEL_NEWEST, LEVEL_NEWEST, LEVEL_NEWEST - 1, LEVEL_NEWEST - 1,
                             1 + random_mix(seed, 1) % LEVEL_NEWEST}[random_mix(seed, 2) % 5];
    if (entries_file()) first = entries_level();
    thresholds = seed % 7 < 3 && !entries_file() ? thresholds_drawn(seed) : thresholds_released();
    world = test_calloc(1, sizeof *world);
    world->random = seed * 0x9e3779b97f4a7c15u;
    size_t count = 0;
    while (primitives[count]) count++;
    while (draw(2) && !world->favourite) {
        const struct primitive *drawn = primitives[draw(count)];
        if (has_commands(drawn)) world->favourite = drawn;
    }
    world->locks = !world->favourite && draw(2);
    world->lengthy = !world->locks && seed % 8 == 4 && first > 2; /* the release of level 2 ends by some */
    kept_bytes = (uint64_t[]){300, 3000, 20000, 1 << 26}[draw(4)];
    world->index = 1;
    world->term = 2;
    world->time_ms = 1700000000000;
    for (int i = 0; i < 2; i++) world->replicas[i].rows = rows_memory_new();
    for (int i = 0; i < 2; i++) level_begin(world->replicas[i].rows, first);
    for (int i = 0; i < 2 && first >= HISTORY_OPS_LEVEL && !entries_file(); i++)
        shorten_history(world->replicas[i].rows);
    entry_kept(0, first, kept_bytes, slice_of(NULL, 0), 0);
    bool guests = !crosses && first == LEVEL_NEWEST && !entries_file() && draw(2);
    for (int i = 0; i < 2 && guests; i++) guests_let_in(world->replicas[i].rows, &world->arena);
    world->tight = first == LEVEL_NEWEST && (crosses ? !draw(4) : seed % 3 != 0) && !entries_file();
    if (entries_are_bulky()) {
        world->tight = draw(2);
        world->lengthy = !world->locks && draw(2);
    }
    for (int i = 0; i < 3; i++) open_session();
    if (!crosses && first >= 6 && seed % 5 < 2) limit_everything(seed % 5 ? 2000 : 1000000);
    if (crosses) {
        world->crossing = (struct crossing){.rows = world->replicas[0].rows,
                                            .time_ms = &world->time_ms,
                                            .send = send_crossed,
                                            .propose = apply_command};
        requests_begin(&world->crossing.requests, seed, draw, &world->arena);
        world->checks_rarely = draw(4);
    }
    for (uint64_t i = 0; i < (crosses ? CROSSED_STEPS : STEPS); i++) {
        world->random = random_mix(seed, i);
        if (!omitted[i]) step();
    }
    if (crosses) settle();
    arena_free(&world->crossing.requests.kept);
    for (int i = 0; i < 2; i++) {
        rows_memory_free(world->replicas[i].rows);
        arena_free(&world->replicas[i].arena);
        buffer_free(&world->replicas[i].told);
    }
    for (int i = 0; i < LOST; i++) {
        arena_free(&world->lost[i].arena);
        buffer_free(&world->keyed[i]);
    }
    arena_free(&world->arena);
    test_free(world);
}

static void live_plainly(uint64_t seed, const bool *omitted)
{
    live(seed, omitted, false);
}

static void replicas_agree_whatever_comes(void **state)
{
    (void)state;
    assert_true(search_passes((struct search){
        .name = __func__, .run = live_plainly, .first = 1, .last = RANDOM_LIVES(150), .steps = STEPS}));
}

static void live_crossed(uint64_t seed, const bool *omitted)
{
    live(seed, omitted, true);
}

/* A sanitizer runs too few seeds for the coverage check. */
static void operations_survive_all_surroundings(void **state)
{
    (void)state;
    uint64_t seeds = RANDOM_LIVES(RANDOM_LIVES(CROSSED_SEEDS));
    assert_true(search_passes((struct search){.name = __func__,
                                              .run = live_crossed,
                                              .covered = seeds == CROSSED_SEEDS ? crossing_is_covered : NULL,
                                              .first = 1,
                                              .last = seeds,
                                              .steps = CROSSED_STEPS}));
}

static void fail_after_three_steps(uint64_t seed, const bool *omitted)
{
    if (seed != 4) return;
    if (omitted[3]) fatal("a different failure");
    if (!omitted[40] && !omitted[249]) raise(SIGSEGV);
}

static void a_failure_keeps_only_the_steps_that_cause_it(void **state)
{
    (void)state;
    struct search search = {.run = fail_after_three_steps, .first = 1, .last = 9, .steps = STEPS};
    struct search_failure failure = search_try(&search);
    assert_int_equal(failure.seed, 4);
    search_minimize(&search, &failure);
    for (size_t i = 0; i < STEPS; i++) assert_int_equal(!search.omitted[i], i == 3 || i == 40 || i == 249);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(replicas_agree_whatever_comes),
                                       cmocka_unit_test(operations_survive_all_surroundings),
                                       cmocka_unit_test(a_failure_keeps_only_the_steps_that_cause_it)};
    cmocka_set_test_filter(getenv("TEST_CASE"));
    rows_memory_copies = true;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
