/* See costs.h. */
#include "coordd/node/request/costs.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "coord/primitive/kv/kv.h"
#include "coord/lease/lease.h"
#include "coord/txn/txn.h"
#include "coordd/node/context.h"

enum {
    OPERATION_US = 20,  /* A small operation, or one item of a batch. */
    ROW_US = 3,         /* Reading or deleting one key or attachment. */
    BYTES_PER_US = 128, /* Replicating, saving and applying a request, or rewriting a value. */
    PAGE_US = 2000,     /* A page of a list. */
    HEAVY_US = 1000,
    UNKNOWN_US = 300,  /* The least that a class without measurements is assumed to cost. */
    SCAN_US = 20000,   /* The same if it visits more than PROBE_ROWS rows. */
    MANAGE_US = 5000,  /* The same if it deletes or purges a whole object. */
    PROBE_ROWS = 256,  /* The most rows that are inspected for one command. */
    REMEMBER_MS = 1000 /* Older measurements are ignored, because the data may have grown since. */
};

struct survey {
    struct apply *apply; /* NULL if no rows may be inspected. */
    uint64_t looks;      /* The rows that may still be inspected. */
    uint64_t id, work_us, bytes;
    uint64_t unbounded_us; /* The assumed cost of work whose amount is unknown. */
};

static uint64_t hash_number(uint64_t hash, uint64_t number)
{
    return hash_bytes(hash, slice_of(&number, sizeof number));
}

/* --- keys and leases --- */

static void survey_key(struct survey *survey, struct slice key)
{
    struct kv_version version;
    if (survey->apply && key.size && key.size <= KV_KEY_MAX && kv_newest(survey->apply, key, &version))
        survey->bytes += version.size;
}

static void survey_range(struct survey *survey, struct slice prefix, struct slice from, struct slice to)
{
    if (!survey->apply) {
        survey->work_us += HEAVY_US;
        return;
    }
    struct kv_scan scan = kv_scan(survey->apply->arena, prefix, from, to, KV_NEWEST);
    struct kv_version version;
    struct slice key;
    while (survey->looks && kv_scan_next(survey->apply, &scan, &survey->looks, &key, &version)) {
        survey->work_us += ROW_US * key_weight(key);
        survey->bytes += version.size;
    }
    if (survey->looks) return;
    survey->unbounded_us = SCAN_US;
    survey->id = hash_bytes(hash_bytes(hash_bytes(survey->id, prefix), from), to);
}

static struct slice bytes_of(const struct operation *operation, const void *args, const char *name)
{
    const struct field *field = record_field(operation->args, slice_text(name));
    struct slice bytes = {0};
    if (field && field->type >= FIELD_TEXT && field->type <= FIELD_BYTES)
        memcpy(&bytes, (const char *)args + field->offset, sizeof bytes);
    return bytes;
}

static void survey_kv(struct survey *survey, const struct operation *operation, const void *args)
{
    if (operation == kv_operation(KV_OP_PUT)) {
        const struct kv_put_args *put = args;
        if (put->prev) survey_key(survey, put->key);
        return;
    }
    struct slice key = bytes_of(operation, args, "key");
    if (key.size)
        survey_key(survey, key);
    else if (record_field(operation->args, SLICE("prefix")))
        survey_range(survey, bytes_of(operation, args, "prefix"), bytes_of(operation, args, "from"),
                     bytes_of(operation, args, "to"));
}

static void count_attachment(struct apply *apply, uint8_t primitive, struct slice tag, void *context)
{
    struct survey *survey = context;
    (void)apply;
    survey->looks -= survey->looks > 0;
    survey->work_us += ROW_US * key_weight(tag);
    if (primitive == KV_CODE) survey_key(survey, tag);
}

static void survey_lease(struct survey *survey, uint64_t lease)
{
    if (!survey->apply) return;
    if (survey->looks) lease_each_attachment(survey->apply, lease, survey->looks, count_attachment, survey);
    if (survey->looks) return;
    survey->unbounded_us = SCAN_US;
    survey->id = hash_number(survey->id, lease);
}

/* --- any operation --- */

/* Returns the number of items in the record's lists, including the lists within those items. */
static uint64_t count_items(const struct record *record, const void *data)
{
    uint64_t count = 0;
    for (const struct field *field = record->fields; field < record->fields + record->field_count; field++) {
        struct list list;
        if (field->type != FIELD_TEXTS && field->type != FIELD_LEASES && field->type != FIELD_LIST) continue;
        memcpy(&list, (const char *)data + field->offset, sizeof list);
        count += list.count;
        for (size_t i = 0; field->type == FIELD_LIST && i < list.count; i++)
            count += count_items(field->record, (const char *)list.items + i * field->record->size);
    }
    return count;
}

static bool is_kv(const struct operation *operation)
{
    return strncmp(operation->name, "kv.", 3) == 0;
}

/* These commands can visit every member of a group. */
static bool is_group_wide(const struct operation *operation)
{
    return strcmp(operation->name, "group.broadcast") == 0 || strcmp(operation->name, "group.put") == 0;
}

static void survey_operation(struct survey *survey, const struct operation *operation, const void *args)
{
    survey->id = hash_number(survey->id, operation->code);
    survey->work_us += OPERATION_US * (1 + count_items(operation->args, args));
    if (operation->flags & OPERATION_STARTS_WORK)
        survey->work_us += OPERATION_US * record_number(operation->args, args, "max");
    if (survey->apply && operation->rewrites) survey->bytes += operation->rewrites(survey->apply->rows, args);
    if (operation == operation_txn) {
        const struct operation_item *part;
        for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
            survey_operation(survey, part->operation, part->args);
    } else if (is_kv(operation)) {
        survey_kv(survey, operation, args);
    } else if (operation == operation_lease_revoke) {
        survey_lease(survey, record_number(operation->args, args, "id"));
    } else if (is_group_wide(operation)) {
        survey->unbounded_us = SCAN_US;
        survey->id = hash_bytes(survey->id, bytes_of(operation, args, "group"));
    } else if (operation->kind == OPERATION_QUERY) {
        if (record_field(operation->args, SLICE("cursor"))) survey->work_us += PAGE_US;
    } else if (operation->may >= MAY_MANAGE && !(operation->flags & OPERATION_GROWS)) {
        survey->unbounded_us = larger(survey->unbounded_us, MANAGE_US);
        if (operation->args->field_count) /* The first argument names the object. */
            survey->id = hash_bytes(survey->id, bytes_of(operation, args, operation->args->fields[0].name));
    }
}

/* Requests are in the same class only if their sizes are within a factor of two. Until a class is measured, its
 * bytes count twice, so that a burst of the largest requests begins with only one from each node. */
static struct cost_class class_of(const struct survey *survey)
{
    uint64_t bytes_us = survey->bytes / BYTES_PER_US, work_us = survey->work_us + bytes_us;
    uint64_t min_us = larger(OPERATION_US, survey->work_us / 8 + bytes_us);
    return (struct cost_class){.id = hash_number(survey->id, (uint64_t)__builtin_clzll(work_us)),
                               .unknown_us = larger(UNKNOWN_US, work_us + bytes_us + survey->unbounded_us),
                               .min_us = survey->unbounded_us ? larger(min_us, HEAVY_US) : min_us,
                               .heavy = survey->unbounded_us || work_us >= HEAVY_US};
}

struct cost_class costs_of_command(struct node *node, const struct operation *operation, const void *args,
                                   size_t bytes)
{
    struct apply apply = {.rows = node->rows, .arena = &node->arena};
    struct survey survey = {.apply = &apply, .looks = PROBE_ROWS, .id = HASH_BEGIN, .bytes = bytes};
    survey_operation(&survey, operation, args);
    arena_reset(&node->arena);
    return class_of(&survey);
}

struct cost_class costs_of_read(const struct operation *operation, const void *args, uint64_t client)
{
    struct survey survey = {.id = hash_number(HASH_BEGIN, client)};
    survey_operation(&survey, operation, args);
    struct cost_class class = class_of(&survey);
    class.min_us = 1;
    return class;
}

/* --- measurements --- */

static size_t slot_of(const struct cost_class *class)
{
    return (class->id >> 32) % COST_SLOTS;
}

static uint64_t learned_us(const struct node *node, const struct cost_class *class)
{
    const struct cost_slot *slot = &node->request.costs.slots[slot_of(class)];
    bool known = slot->id == class->id && node->now_ms < slot->measured_ms + REMEMBER_MS;
    return known ? slot->cost_us : class->unknown_us;
}

uint64_t costs_estimate_us(const struct node *node, const struct cost_class *class)
{
    return larger(learned_us(node, class), class->min_us);
}

void costs_measured(struct node *node, const struct cost_class *class, uint64_t took_us)
{
    uint64_t cost_us = (7 * learned_us(node, class) + took_us) / 8;
    node->request.costs.slots[slot_of(class)] = (struct cost_slot){class->id, cost_us, node->now_ms};
}
