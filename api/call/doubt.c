/* See doubt.h. */
#include "api/call/doubt.h"

#include "base/check.h"
#include "coord/codec/record_field.h"
#include "coord/coord.h"

static const struct operation *query_for(const struct record *shown)
{
    for (const struct primitive *const *each = primitives; *each; each++)
        for (size_t i = 0; i < (*each)->operation_count; i++) {
            const struct operation *operation = &(*each)->operations[i];
            if (operation->kind == OPERATION_QUERY && operation->result == shown) return operation;
        }
    return NULL;
}

/* Returns the result of the object's GET, or NULL if the object does not exist. */
static const void *read_object(struct apply *apply, const struct doubt *doubt)
{
    const struct operation *query = query_for(doubt->shown);
    CHECK(query);
    struct setting setting = {
        .record = query->args, .data = arena_alloc(apply->arena, query->args->size), .arena = apply->arena};
    for (size_t i = 0; i < query->args->field_count; i++) {
        const struct field *field = &query->args->fields[i];
        if (!(field->flags & FIELD_REQUIRED)) continue;
        struct slice name = slice_at(record_field(doubt->record, slice_text(field->name)), doubt->args);
        if (!setting_text(&setting, field, name)) return NULL;
    }
    const struct field *overrides = record_field(query->args, SLICE("overrides"));
    if ((overrides && !setting_bool(&setting, overrides, true)) || !setting_done(&setting)) return NULL;
    coord_query(apply, query, setting.data);
    const struct answer *answer = apply->answers.first;
    return answer->shape == doubt->shown ? answer->data : NULL;
}

static bool is_same(const struct field *shown, const void *object, const struct field *field,
                    const void *args)
{
    if (field->type == FIELD_CHOICE && !number_at(field, args)) return true; /* It has no fixed default. */
    if (is_number(field)) return number_at(shown, object) == number_at(field, args);
    if (field->type == FIELD_BOOL) return bool_at(shown, object) == bool_at(field, args);
    if (field->type == FIELD_LIST) return !list_at(shown, object).count && !list_at(field, args).count;
    return slice_equal(slice_at(shown, object), slice_at(field, args));
}

/* Queues and groups show their settings in `config`. A queue's `overrides` are settings that a value alone does not reveal. */
static bool changes_settings(const struct doubt *doubt, const void *object)
{
    const struct record *settings = doubt->shown;
    const struct field *config = record_field(settings, SLICE("config"));
    const struct field *overrides = record_field(settings, SLICE("overrides"));
    if (!doubt->field && overrides && list_at(overrides, object).count) return true;
    if (config) {
        settings = config->record;
        object = pointer_at(config, object);
    }
    for (size_t i = 0; i < doubt->record->field_count; i++) {
        const struct field *field = &doubt->record->fields[i];
        const struct field *shown =
            record_field(settings, slice_text(field->shown ? field->shown : field->name));
        if (doubt->field == field) return !shown || !is_same(shown, object, field, doubt->args);
        if (!doubt->field && shown && !is_same(shown, object, field, doubt->args)) return true;
    }
    return false;
}

struct slice doubt_decide(const struct doubt *doubt, struct apply *apply)
{
    const void *object = read_object(apply, doubt);
    bool changes = object ? changes_settings(doubt, object) : doubt->field != NULL;
    return changes ? doubt->detail : (struct slice){0};
}
