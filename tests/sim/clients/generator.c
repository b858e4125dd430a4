/* Requests drawn from the tables of operations: whatever primitive there is, each of its commands, queries,
 * renewals and streams comes up with any arguments that its records allow. Names, tokens, leases and ids are
 * mostly ones that the client was told of; and most of what would be refused now is not asked for. Times are
 * short, so that a life sees their ends. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/access/auth.h"
#include "coord/grant/grant.h"
#include "coord/txn/txn.h"
#include "tests/sim/clients/largest.h"
#include "tests/sim/world/old_release.h"
#include "tests/support/arguments.h"

enum { TRIES = 9, TRIES_EACH = 3, WAIT_MS = 6000 };

struct asker {
    struct drawing drawing;
    const struct memory *memory;
    const struct operation *operation;
    const struct fact *fact; /* what the record being drawn is about; NULL: nothing that is known */
    uint64_t one_in;         /* so often is an option given */
    bool on_lease;           /* it is attached to a lease of the client's, not on one of its own */
};

static struct asker *asker_of(struct drawing *drawing)
{
    return (struct asker *)(void *)drawing;
}

/* The primitive whose responses supply the arguments. A fence with a plain name is that of a lock. */
static const struct primitive *remembered(const struct asker *asker)
{
    bool is_fence = strcmp(asker->operation->name, "fence.check") == 0;
    return primitive_of(is_fence ? operation_by_name(SLICE("lock.check")) : asker->operation);
}

/* --- which operation --- */

/* Those that are not named have little to ask for. */
static const struct {
    const char *primitive;
    uint64_t weight;
} weights[] = {{"lock", 24}, {"election", 10}, {"lease", 8},    {"kv", 12},    {"txn", 4},
               {"watch", 2}, {"queue", 10},    {"schedule", 6}, {"group", 12}, {"journal", 1},
               {"auth", 1},  {"cluster", 0},   {"znode", 1}};
enum { WEIGHT = 4 };

static bool is_for_requests(const struct operation *operation)
{
    return operation->path && operation->kind != OPERATION_CLUSTER && operation->kind != OPERATION_STREAM;
}

static bool is_for_parts(const struct operation *operation, bool condition)
{
    return operation_in_txn(operation) && (!condition || operation->kind == OPERATION_QUERY);
}

static uint64_t weight_of(const struct primitive *primitive)
{
    for (size_t i = 0; i < sizeof weights / sizeof *weights; i++)
        if (strcmp(primitive->name, weights[i].primitive) == 0) return weights[i].weight;
    for (size_t i = 0; i < primitive->operation_count; i++)
        if (is_for_requests(&primitive->operations[i])) return WEIGHT;
    return 0;
}

/* Every second seed has a favourite. */
static const struct primitive *draw_any(void)
{
    const struct primitive *drawn = NULL, *favourite;
    uint64_t sum = 0, count = 0;
    while (primitives[count]) count++;
    favourite = primitives[world.seed / 2 % count];
    if (world.seed % 2 && draw(2) && weight_of(favourite)) return favourite;
    for (size_t p = 0; p < count; p++) {
        uint64_t weight = weight_of(primitives[p]);
        sum += weight;
        if (weight && draw(sum) < weight) drawn = primitives[p];
    }
    return drawn;
}

/* Access control is another's in some lives. */
static const struct primitive *draw_primitive(void)
{
    const struct primitive *primitive = draw_any();
    while (callers_live() && primitive == &auth_primitive) primitive = draw_any();
    return primitive;
}

/* Grants come up more often than what ends them. */
static const struct operation *draw_operation(const struct primitive *primitive, bool part, bool condition)
{
    const struct operation *drawn = NULL;
    uint64_t count = 0;
    for (size_t i = 0; i < primitive->operation_count; i++) {
        const struct operation *operation = &primitive->operations[i];
        if (part ? !is_for_parts(operation, condition) : !is_for_requests(operation)) continue;
        uint64_t weight = grant_has_undo(operation) ? 3 : 1;
        count += weight;
        if (draw(count) < weight) drawn = operation;
    }
    return drawn;
}

/* What can be done with a token that was told: of a lock, a task, a member ... */
static const struct operation *follow_up(const struct memory *memory)
{
    const struct operation *drawn = NULL;
    const struct fact *fact = memory_any(memory, NULL);
    static const struct field token = {.type = FIELD_UINT, .name = "token"};
    uint64_t count = 0;
    if (!fact || !fact_value(fact, &token)) return NULL;
    for (size_t i = 0; i < fact->of->operation_count; i++) {
        const struct operation *operation = &fact->of->operations[i];
        bool takes = is_for_requests(operation) && record_field(operation->args, SLICE("token"));
        if (takes && draw(++count) == 0) drawn = operation;
    }
    return drawn;
}

static const struct operation *draw_part(struct drawing *drawing, const struct field *field)
{
    const struct operation *operation = NULL;
    bool condition = strcmp(field->name, "if") == 0, on_expire = strcmp(field->name, "on_expire") == 0;
    if (on_expire) /* what ends nothing that clients have */
        operation = operation_by_name(draw(2) ? SLICE("kv.put") : SLICE("counter.add"));
    else if (condition && draw(2))
        operation = operation_by_name(SLICE("kv.compare")); /* made for it */
    else if (!condition && draw(3) == 0)
        operation = follow_up(asker_of(drawing)->memory);
    if (operation && !operation_in_txn(operation)) operation = NULL;
    while (!operation || (operation == &txn_primitive.operations[0] && drawing->depth > 2))
        operation = draw_operation(draw_primitive(), true, condition);
    asker_of(drawing)->operation = operation;
    return operation;
}

/* --- values that mean something --- */

static struct slice draw_condition(struct arena *arena)
{
    static const char *const conditions[] = {"lock:%c:free",   "election:%c:leader", "key:%c:exists",
                                             "key:%c:absent",  "key:%c:=b",          "latch:%c:open",
                                             "once:%c:done",   "counter:%c:>=:3",    "counter:%c:<=:0",
                                             "queue:%c:empty", "group:%c:count:>=:1"};
    if (draw(6) == 0)
        return arena_printf(arena, "revision:%llu", (unsigned long long)(world.acked + draw(9)));
    const char *text = conditions[draw(sizeof conditions / sizeof *conditions)];
    const char *mark = strchr(text, '%');
    return arena_printf(arena, "%.*s%c%s", (int)(mark - text), text, (char)('a' + draw(3)), mark + 2);
}

/* "/locks/" */
static struct slice draw_parent(void)
{
    for (;;) {
        const struct primitive *primitive = draw_primitive();
        const char *object = primitive->operations[draw(primitive->operation_count)].object;
        if (object) return slice_of(object, strcspn(object + 1, "/") + 2);
    }
}

static struct slice draw_path(struct arena *arena, bool whole)
{
    struct slice parent = draw_parent();
    if (!whole && draw(2)) return parent;
    return arena_printf(arena, "%.*s%c", SLICE_ARGS(parent), (char)('a' + draw(3)));
}

static struct slice draw_type(void)
{
    const struct primitive *primitive = NULL;
    while (!primitive || !primitive->event_count) primitive = draw_primitive();
    return slice_text(primitive->events[draw(primitive->event_count)].name);
}

/* What has a language of its own. */
static struct slice draw_special(struct asker *asker, const struct field *field)
{
    struct arena *arena = asker->drawing.arena;
    bool stream = asker->operation->kind == OPERATION_STREAM;
    if (strcmp(field->name, "until") == 0) return draw_condition(arena);
    if (strcmp(field->name, "paths") == 0 ||
        (strcmp(asker->operation->name, "usage.get") == 0 && field->number == 1)) {
        static const char *const others[] = {"/once/",   "/counters/",  "/schedules/", "/locks/",
                                             "/groups/", "/elections/", "/znodes/"};
        const char *parent = draw(2) ? "/kv/" : "/queues/";
        if (!draw(3)) parent = others[draw(sizeof others / sizeof *others)];
        return arena_printf(arena, "%s%c", parent, (char)('a' + draw(3)));
    }
    if (strcmp(field->name, "types") == 0) return draw_type();
    if (strncmp(field->name, "participant", 11) == 0) return draw(4) ? SLICE("a") : SLICE("b");
    if (strcmp(asker->operation->name, "commit.begin") == 0 && field->type == FIELD_NAME) /* each once */
        return arena_printf(arena, "%c", (char)('a' + draw(26)));
    if (stream && strcmp(field->name, "path") == 0) return draw_path(arena, true);
    if (stream && strcmp(field->name, "prefix") == 0) return draw_path(arena, false);
    return (struct slice){0};
}

static bool knows_lease(const struct asker *asker, struct known_value *value)
{
    value->number = asker->memory->leases[draw(LEASES_KEPT)];
    return value->number != 0;
}

/* Clients of a limit agree on its rate. Some give no burst: that is 4. */
static uint64_t limit_field(const struct record *record, const struct field *field)
{
    if (strcmp(record->name, "limit_take") != 0) return 0;
    if (strcmp(field->name, "per") == 0) return 1000;
    return strcmp(field->name, "rate") == 0 ? 4 : strcmp(field->name, "burst") == 0 ? 5 : 0;
}

static bool knows(struct drawing *drawing, const struct record *record, const struct field *field,
                  struct known_value *value)
{
    struct asker *asker = asker_of(drawing);
    *value = (struct known_value){.text = draw_special(asker, field)};
    if (value->text.size) return true;
    if (field->type == FIELD_LEASE && asker->on_lease && knows_lease(asker, value)) return true;
    bool semaphore = record_field(record, SLICE("permits")) && strcmp(field->name, "limit") == 0;
    if (semaphore) value->number = asker->one_in == 2 ? 4 : 3; /* two versions of a program */
    if (semaphore) return true;
    if ((value->number = limit_field(record, field))) return true;
    if (strcmp(record->name, "quota_put") == 0 && strcmp(field->name, "max_bytes") == 0)
        return value->number = draw(2000), true;
    if (strcmp(field->name, "parties") == 0) return value->number = 2, true; /* they must agree */
    if (field->type == FIELD_DURATION) /* in a transaction nothing waits */
        return drawing->depth && strcmp(field->name, "wait") == 0;
    const struct told_value *told = asker->fact && draw(16) ? fact_value(asker->fact, field) : NULL;
    if (!told && draw(8)) told = memory_value(asker->memory, remembered(asker), field);
    if (!told) return false;
    value->number = told->number;
    value->text = slice_of(told->text, told->size);
    bool number = field->type == FIELD_UINT;
    return !number || (told->number >= field->min && (!field->max || told->number <= field->max));
}

/* --- which options --- */

static void begin(struct drawing *drawing, const struct record *record)
{
    struct asker *asker = asker_of(drawing);
    const struct field *token = record_field(record, SLICE("token"));
    for (int try = 0; try < TRIES; try++) {
        asker->fact = memory_any(asker->memory, remembered(asker));
        if (!token || !asker->fact || fact_value(asker->fact, token)) break;
    }
    asker->one_in = draw(3) ? 8 : 2; /* many options make more sense when few of them are given */
    asker->on_lease = !record_field(record, SLICE("ttl")) || draw(3) == 0;
}

enum { HELD_OPEN_LEVEL = 5 };

static bool gives(struct drawing *drawing, const struct record *record, const struct field *field)
{
    /* An old release rejected turn=held_open, which the node that stands in for it would accept. */
    if (old_release_level() && old_release_level() < HELD_OPEN_LEVEL && strcmp(field->name, "turn") == 0)
        return false;
    struct asker *asker = asker_of(drawing);
    bool lasts = strcmp(field->name, "ttl") == 0 && field->min, lease = strcmp(field->name, "lease") == 0;
    bool page = strcmp(field->name, "limit") == 0 && record_field(record, SLICE("cursor"));
    bool known = strcmp(field->name, "token") == 0 && asker->fact && fact_value(asker->fact, field);
    if (page || known) return draw(2);
    if (lasts && field->level == 5) return draw(4) == 0;   /* Most counters and latches have no TTL. */
    if (strcmp(field->name, "owner") == 0) return draw(2); /* by that name others transfer to it */
    if (strcmp(field->name, "wait") == 0) return field->initial || (!drawing->depth && draw(2));
    if (lasts && record_field(record, SLICE("lease"))) return !asker->on_lease;
    if (lasts) return true;
    if (lease && record_field(record, SLICE("ttl"))) return asker->on_lease;
    return draw(asker->one_in) == 0;
}

/* --- calls --- */

static void draw_manner(struct call *call)
{
    bool query = call->request.operation->kind == OPERATION_QUERY;
    if (call->request.operation->flags & OPERATION_WAITS)
        call->request.wait_ms = operation_wait_ms(call->request.operation, call->request.args);
    if (!query) return;
    call->request.stale = draw(4) == 0;
    if (!call->request.stale && draw(3) == 0) call->request.min_revision = world.acked;
    if (call->request.operation->settled && draw(3) == 0) {
        call->request.wait_ms = 300 + draw(WAIT_MS);
        return;
    }
    if (!call->request.operation->object || draw(3)) return;
    call->request.since_given = true;
    call->request.since = draw(3) ? world.acked : judge_draw_revision();
    call->request.wait_ms = draw(4) ? 300 + draw(WAIT_MS) : 0;
}

/* Most parts of a transaction would succeed alone. */
static bool fits(struct drawing *drawing, const struct operation *operation, const void *args)
{
    (void)drawing;
    return draw(12) == 0 || trial_succeeds(operation, args);
}

struct call *generator_next_page(const struct call *answered)
{
    const struct record *args = answered->request.operation->args, *result = answered->response.shape;
    const struct field *to = record_field(args, SLICE("cursor")),
                       *from = result ? record_field(result, SLICE("cursor")) : NULL;
    if (!to || !from || to->type == FIELD_LEASE) return NULL;
    struct slice cursor = view_text(result, answered->response.result, "cursor");
    if (!cursor.size) return NULL;
    struct call *next = call_again(answered);
    cursor = arena_copy(&next->arena, cursor);
    memcpy((char *)next->request.args + to->offset, &cursor, sizeof cursor);
    return next;
}

/* What a node would do: the digest of a new one. */
static void make_secret(struct call *call)
{
    uint64_t *digest = arena_alloc(&call->arena, ACCESS_DIGEST_SIZE);
    struct slice secret = slice_of(digest, ACCESS_DIGEST_SIZE);
    for (size_t i = 0; i < call->request.operation->args->field_count; i++) {
        const struct field *field = &call->request.operation->args->fields[i];
        if (!(field->flags & FIELD_SECRET)) continue;
        for (size_t k = 0; k < ACCESS_DIGEST_SIZE / sizeof *digest; k++) digest[k] = draw(UINT64_MAX);
        memcpy((char *)call->request.args + field->offset, &secret, sizeof secret);
    }
}

struct call *generator_call_to(const struct memory *memory, const struct operation *operation)
{
    struct call *call = call_new();
    struct asker asker = {.drawing = {.draw = draw,
                                      .begin = begin,
                                      .gives = gives,
                                      .knows = knows,
                                      .inner = draw_part,
                                      .fits = fits,
                                      .time_ms = SIM_EPOCH_MS + world.now_ms,
                                      .arena = &call->arena},
                          .memory = memory,
                          .operation = operation};
    call->request.operation = operation;
    call->request.args = arena_alloc(&call->arena, operation->args->size);
    if (arguments_draw(&asker.drawing, operation->args, call->request.args)) {
        make_secret(call);
        give_issuer_keys(call);
        draw_manner(call);
        return call;
    }
    call_free(call);
    return NULL;
}

struct call *generator_call(const struct memory *memory)
{
    const struct operation *operation = NULL;
    bool blindly = draw(8) == 0;
    for (int try = 0; try < TRIES; try++) {
        if (try % TRIES_EACH == 0) operation = draw(4) ? NULL : follow_up(memory);
        if (!operation) operation = draw_operation(draw_primitive(), false, false);
        struct call *call = generator_call_to(memory, operation);
        if (!call) continue;
        if (blindly || trial_succeeds(operation, call->request.args)) return largest_sometimes(call);
        call_free(call);
    }
    return NULL;
}
