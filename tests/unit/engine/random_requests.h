/* Draws requests from the operation tables. A run concentrates on one operation and its primitive, uses few names,
 * and repeats values from earlier responses, so that its requests succeed and compete for the same objects. */
#ifndef COORDD_TESTS_UNIT_ENGINE_RANDOM_REQUESTS_H
#define COORDD_TESTS_UNIT_ENGINE_RANDOM_REQUESTS_H

#include "base/check.h"
#include "coord/lease/lease.h"
#include "coord/txn/txn.h"
#include "tests/support/arguments.h"

enum { OPERATIONS_MAX = 1024, FACTS = 6, REQUEST_TRIES = 20 };

struct operation_set {
    const struct operation *items[OPERATIONS_MAX];
    size_t count;
};

/* A record from a successful response. */
struct fact {
    const struct record *shape;
    const void *data;
};

struct requests {
    struct drawing drawing; /* It comes first, so that its callbacks can find the rest. */
    struct operation_set all, waiting, related;
    const struct operation *focus;
    uint64_t salt;  /* It selects the run's favorite options and numbers. */
    uint64_t lease; /* The lease that the next request names, or 0. */
    struct fact facts[FACTS], fact;
    size_t fact_count;
    struct arena kept;
};

static inline uint64_t random_mix(uint64_t a, uint64_t b)
{
    uint64_t mixed = (a * 0x9e3779b97f4a7c15u ^ b) * 0xbf58476d1ce4e5b9u;
    mixed = (mixed ^ mixed >> 31) * 0x94d049bb133111ebu;
    return mixed ^ mixed >> 29;
}

static inline bool field_is(const struct field *field, const char *name)
{
    return strcmp(field->name, name) == 0;
}

static inline uint64_t requests_taste(const struct requests *requests, const char *name)
{
    uint64_t taste = requests->salt;
    while (*name) taste = random_mix(taste, (uint8_t)*name++);
    return taste;
}

static inline void requests_learn(struct requests *requests, const struct record *shape, const void *data)
{
    if (!shape || !data) return;
    if (record_number(shape, data, "token") || record_number(shape, data, "connection") ||
        record_number(shape, data, "number") || record_field(shape, SLICE("id")))
        requests->facts[requests->fact_count++ % FACTS] =
            (struct fact){shape, record_copy(shape, data, &requests->kept, NULL, NULL)};
    for (size_t i = 0; i < shape->field_count; i++) {
        const struct field *field = &shape->fields[i];
        if (field->type != FIELD_LIST) continue;
        const struct list *list = (const void *)((const char *)data + field->offset);
        if (list->count) requests_learn(requests, field->record, list->items);
    }
}

static inline bool requests_recall(const struct requests *requests, const struct field *field,
                                   struct known_value *value)
{
    const struct fact *fact = &requests->fact;
    const struct field *known = fact->shape ? record_field(fact->shape, slice_text(field->name)) : NULL;
    if (!known) return false;
    const void *at = (const char *)fact->data + known->offset;
    if (known->type < FIELD_BOOL) value->number = *(const uint64_t *)at;
    if (known->type == FIELD_TEXT || known->type == FIELD_NAME) value->text = *(const struct slice *)at;
    return value->number || value->text.size;
}

/* These strings have a syntax that their table does not describe. */
static inline const char *requests_sample(const struct drawing *drawing, const struct field *field)
{
    static const char *const samples[][5] = {
        {"path", "/", "/a", "/a/b", "/kv/"},
        {"paths", "/*", "/kv/*", "/queues/a", "/locks/*"},
        {"may", "read", "use", "manage", "operate"},
        {"until", "lock:a:free", "key:a:exists", "queue:a:empty", "once:a:done"},
        {"after", "1", "2", "3", "4"},
        {"names", "a", "b", "c", "d"},
        {"queues", "a", "b", "c", "d"},
        {"scheme", "world", "world", "world", "world"},
    };
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++)
        if (field_is(field, samples[i][0])) return samples[i][1 + drawing->draw(4)];
    return NULL;
}

static inline bool requests_knows(struct drawing *drawing, const struct record *record,
                                  const struct field *field, struct known_value *value)
{
    const struct requests *requests = (const struct requests *)drawing;
    bool usual = drawing->draw(8),
         recalls = drawing->draw(2) || !field_is(field, "id") || record_field(record, SLICE("token"));
    bool is_lease = field->type == FIELD_LEASE || field->type == FIELD_LEASES;
    const char *sample = requests_sample(drawing, field);
    uint64_t taste = requests_taste(requests, field->name);
    char letter = (char)('a' + drawing->draw(field_is(field, "id") || !usual ? 3 : 1 + (taste % 4 == 0)));
    *value = (struct known_value){0};
    if (usual && recalls && !(field_is(field, "lease") && requests->lease) &&
        requests_recall(requests, field, value))
        return true;
    if (is_lease) return (value->number = requests->lease) != 0;
    if (field->type < FIELD_BOOL) {
        value->number = usual ? 1 + taste % 3 : field->max;
        if (field_is(field, "permissions")) value->number = 31;
        return value->number >= field->min && (usual ? field->type == FIELD_UINT : !drawing->draw(8));
    }
    if (field_is(field, "id") && record_field(record, SLICE("scheme"))) sample = "anyone";
    if (field_is(field, "id") && record_field(record, SLICE("queue"))) letter += '1' - 'a';
    value->text = sample ? slice_text(sample) : arena_copy(drawing->arena, slice_of(&letter, 1));
    if (field_is(field, "to") && requests->lease)
        value->text = arena_printf(drawing->arena, "L%llx", (unsigned long long)requests->lease);
    return field->min <= 1;
}

static inline bool requests_gives(struct drawing *drawing, const struct record *record,
                                  const struct field *field)
{
    const struct requests *requests = (const struct requests *)drawing;
    uint64_t dice = drawing->draw(12);
    if (field_is(field, "wait")) return !drawing->depth && dice > 2;
    if (field_is(field, "lease")) return requests->lease;
    if (field_is(field, "ttl") && requests->lease && record_field(record, SLICE("lease"))) return false;
    if (field_is(field, "token") || field->type == FIELD_RECORD) return dice > 4;
    if (field_is(field, "user") || field_is(field, "role")) return dice > 1;
    /* These are the records of the ZooKeeper protocol, in which 0 is the usual value of a signed field. */
    if (!field->about) return field->flags & FIELD_SIGNED ? dice < 3 : dice > 0;
    return requests_taste(requests, field->name) % 5 ? dice == 0 : dice > 4;
}

static inline void requests_begin_record(struct drawing *drawing, const struct record *record)
{
    struct requests *requests = (struct requests *)drawing;
    uint64_t age = drawing->draw(1 + drawing->draw(FACTS));
    (void)record;
    requests->fact = requests->facts[(requests->fact_count + FACTS - 1 - age) % FACTS];
}

static inline const struct operation *requests_operation(const struct requests *requests)
{
    uint64_t dice = requests->drawing.draw(10);
    const struct operation_set *set = dice ? &requests->related : &requests->all;
    const struct operation *other = set->items[requests->drawing.draw(set->count)];
    return dice > 5 ? requests->focus : other;
}

static inline const struct operation *requests_part(struct drawing *drawing, const struct field *field)
{
    for (;;) {
        const struct operation *part = requests_operation((const struct requests *)drawing);
        if (!operation_in_txn(part) || (part == operation_txn && drawing->depth > 2)) continue;
        if (part->kind == OPERATION_QUERY || !field_is(field, "if")) return part;
    }
}

/* The arguments are NULL if no valid ones were found. */
static inline struct operation_item requests_draw(struct requests *requests,
                                                  const struct operation *operation)
{
    for (int i = 0; i < REQUEST_TRIES; i++) {
        void *args = arena_alloc(requests->drawing.arena, operation->args->size);
        if (arguments_draw(&requests->drawing, operation->args, args))
            return (struct operation_item){operation, args};
    }
    return (struct operation_item){operation, NULL};
}

/* Even seeds take all operations in turn, and odd seeds take the commands that can wait. */
static inline void requests_begin(struct requests *requests, uint64_t seed, uint64_t (*draw)(uint64_t),
                                  struct arena *arena)
{
    *requests = (struct requests){.drawing = {.draw = draw,
                                              .begin = requests_begin_record,
                                              .gives = requests_gives,
                                              .knows = requests_knows,
                                              .inner = requests_part,
                                              .arena = arena},
                                  .salt = seed};
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            if (!operation->may || !(operation->apply || operation->renews)) continue;
            requests->all.items[requests->all.count++] = operation;
            if (operation->kind == OPERATION_COMMAND && (operation->flags & OPERATION_WAITS))
                requests->waiting.items[requests->waiting.count++] = operation;
        }
    const struct operation_set *set = seed % 2 ? &requests->waiting : &requests->all;
    CHECK(set->count);
    requests->focus = set->items[seed / 2 % set->count];
    const struct primitive *primitive = primitive_of(requests->focus);
    for (size_t i = 0; i < requests->all.count; i++) {
        const struct operation *operation = requests->all.items[i];
        if (primitive_of(operation) != primitive) continue;
        int weight = operation->effect == EFFECT_STARTS ? 6 : 1 + (operation->kind == OPERATION_COMMAND);
        while (weight--) requests->related.items[requests->related.count++] = operation;
    }
}

#endif
