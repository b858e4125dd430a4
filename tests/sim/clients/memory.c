/* What a client remembers of its answers: names, tokens, leases, ids, revisions, by the names of the fields
 * that told them. Each object that an answer tells of is a fact. The tables say all: a new operation is
 * understood at once.
 *
 * Others' tokens and leases, as queries show them, are not remembered: whoever speaks with a token has it. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "coord/primitive/lock/lock.h"

enum { ITEMS = 4 };

/* --- learning --- */

static struct told_value *place_of(struct fact *fact, const struct field *field)
{
    for (size_t i = 0; i < fact->count; i++)
        if (strcmp(fact->values[i].field->name, field->name) == 0) return &fact->values[i];
    return fact->count < FACT_VALUES ? &fact->values[fact->count++] : NULL;
}

static void put(struct fact *fact, const struct field *field, const void *data)
{
    const char *from = (const char *)data + field->offset;
    struct told_value value = {.field = field};
    struct slice text = {0};
    if (field->type == FIELD_UINT || field->type == FIELD_LEASE)
        memcpy(&value.number, from, sizeof value.number);
    else if (field->type == FIELD_TEXT || field->type == FIELD_NAME || field->type == FIELD_BYTES)
        memcpy(&text, from, sizeof text);
    if ((!value.number && !text.size) || text.size > sizeof value.text) return;
    /* Nobody's to touch: see processes.c, nesters.c and relays.c. */
    if (slice_starts_with(text, SLICE("once-")) || slice_starts_with(text, SLICE("own-"))) return;
    if (text.size) memcpy(value.text, text.data, text.size);
    value.size = (uint8_t)text.size;
    struct told_value *place = place_of(fact, field);
    if (place) *place = value;
}

/* Shards are numbered: their tokens are everybody's to speak of. */
static bool is_private(const struct record *shape, const struct field *field)
{
    bool secret = strcmp(field->name, "token") == 0 || strcmp(field->name, "lease") == 0;
    return secret && !record_field(shape, SLICE("number"));
}

static void put_all(struct fact *fact, const struct record *shape, const void *data, bool query)
{
    for (size_t i = 0; i < shape->field_count; i++) {
        const struct field *field = &shape->fields[i];
        if (!(field->flags & FIELD_HIDDEN) && !(query && is_private(shape, field))) put(fact, field, data);
    }
}

static void keep(struct memory *memory, const struct fact *fact)
{
    if (fact->count) memory->facts[memory->count++ % FACTS] = *fact;
}

static void learn(struct memory *memory, const struct operation *operation, const void *args,
                  const struct record *shape, const void *result)
{
    bool query = operation->kind == OPERATION_QUERY;
    struct fact fact = {.of = primitive_of(operation)};
    put_all(&fact, operation->args, args, false);
    if (shape) put_all(&fact, shape, result, query);
    keep(memory, &fact);
    for (size_t i = 0; shape && i < shape->field_count; i++) {
        const struct field *field = &shape->fields[i];
        if (field->type != FIELD_LIST || (field->flags & FIELD_HIDDEN)) continue;
        if (strcmp(field->name, "rights") == 0) continue; /* No request takes its fields as arguments. */
        struct list items = view_list(shape, result, field->name);
        for (size_t k = 0; k < items.count && k < ITEMS; k++) {
            struct fact item = fact;
            put_all(&item, field->record, (const char *)items.items + k * field->record->size, query);
            keep(memory, &item);
        }
    }
}

static void learn_parts(struct memory *memory, const struct operation *operation, const void *args,
                        const struct record *shape, const void *result)
{
    const char *branch = view_bool(shape, result, "succeeded") ? "then" : "else";
    const struct operation_item *items = view_list(operation->args, args, branch).items;
    struct list done = view_list(shape, result, "results");
    const struct operation_result *parts = done.items;
    for (size_t i = 0; i < done.count; i++)
        if (outcome_is_good(parts[i].outcome) && parts[i].operation->kind == OPERATION_COMMAND)
            learn(memory, parts[i].operation, items[i].args, parts[i].shape, parts[i].data);
}

void memory_learn(struct memory *memory, const struct call *call)
{
    if (strcmp(call->request.operation->name, "txn") == 0 && call->response.shape)
        learn_parts(memory, call->request.operation, call->request.args, call->response.shape,
                    call->response.result);
    else
        learn(memory, call->request.operation, call->request.args, call->response.shape,
              call->response.result);
}

/* --- remembering --- */

const struct fact *memory_any(const struct memory *memory, const struct primitive *primitive)
{
    size_t known = memory->count < FACTS ? memory->count : FACTS, start = draw(known ? known : 1);
    for (size_t i = 0; i < known; i++) {
        const struct fact *fact = &memory->facts[(start + i) % known];
        if (!primitive || fact->of == primitive) return fact;
    }
    return NULL;
}

/* What a field of arguments takes that answers call otherwise. */
static const struct {
    const char *takes, *told;
} others[] = {{"if_match", "revision"}, {"at", "revision"}, {"member", "id"},
              {"after", "id"},          {"exclude", "id"},  {"ids", "lease"},
              {"id", "lease"},          {"lock", "name"},   {"fence_lock", "name"}};

static const struct told_value *value_called(const struct fact *fact, const char *name, bool text)
{
    for (size_t i = 0; i < fact->count; i++)
        if (strcmp(fact->values[i].field->name, name) == 0 && (fact->values[i].size > 0) == text)
            return &fact->values[i];
    return NULL;
}

const struct told_value *fact_value(const struct fact *fact, const struct field *field)
{
    bool text = field->type == FIELD_TEXT || field->type == FIELD_NAME || field->type == FIELD_BYTES ||
                field->type == FIELD_TEXTS;
    const struct told_value *found = value_called(fact, field->name, text);
    for (size_t i = 0; !found && i < sizeof others / sizeof *others; i++)
        if (strcmp(field->name, others[i].takes) == 0) found = value_called(fact, others[i].told, text);
    return found;
}

const struct told_value *memory_value(const struct memory *memory, const struct primitive *primitive,
                                      const struct field *field)
{
    size_t known = memory->count < FACTS ? memory->count : FACTS, start = draw(known ? known : 1);
    for (size_t i = 0; i < known; i++) {
        const struct fact *fact = &memory->facts[(start + i) % known];
        const struct told_value *found = fact->of == primitive ? fact_value(fact, field) : NULL;
        if (found) return found;
    }
    return NULL;
}

bool memory_fence(const struct memory *memory, struct slice *lock, uint64_t *token)
{
    const struct fact *fact = memory_any(memory, &lock_primitive);
    const struct told_value *name = fact ? value_called(fact, "name", true) : NULL,
                            *held = fact ? value_called(fact, "token", false) : NULL;
    if (!name || !held) return false;
    *lock = slice_of(name->text, name->size);
    *token = held->number;
    return true;
}
