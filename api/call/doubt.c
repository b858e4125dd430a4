/* See doubt.h. */
#include "api/call/doubt.h"

#include "base/check.h"
#include "coord/calendar/zone.h"
#include "coord/codec/needs.h"
#include "coord/codec/record_field.h"
#include "coord/coord.h"

/* --- the stored settings --- */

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
    const struct field *overrides = record_flagged(query->args, FIELD_OVERRIDES);
    if ((overrides && !setting_bool(&setting, overrides, true)) || !setting_done(&setting)) return NULL;
    coord_query(apply, query, setting.data);
    const struct answer *answer = apply->answers.first;
    return answer->shape == doubt->shown ? answer->data : NULL;
}

/* Returns the field of the object's settings that shows an argument, or NULL. */
static const struct field *shown_field(const struct doubt *doubt, const struct field *field)
{
    const struct field *apart = record_flagged(doubt->shown, FIELD_SETTINGS);
    const struct field *shown = record_field(apart ? apart->record : doubt->shown,
                                             slice_text(field->shown ? field->shown : field->name));
    return shown && (shown->type == field->type || (is_number(shown) && is_number(field))) ? shown : NULL;
}

/* Returns the settings that the object shows, in the layout of the arguments. The other fields equal the request's. */
static void *settings_of(const void *object, const struct doubt *doubt, struct arena *arena)
{
    const struct field *apart = record_flagged(doubt->shown, FIELD_SETTINGS);
    const char *settings = apart ? pointer_at(apart, object) : object;
    char *stored = memcpy(arena_alloc(arena, doubt->record->size), doubt->args, doubt->record->size);
    for (size_t i = 0; i < doubt->record->field_count; i++) {
        const struct field *field = &doubt->record->fields[i], *shown = shown_field(doubt, field);
        if (shown) memcpy(stored + field->offset, settings + shown->offset, field_size(field));
    }
    return stored;
}

/* Returns the settings that the object would have after the request. */
static const void *settings_after(const void *stored, const struct doubt *doubt, struct arena *arena)
{
    const struct record *record = doubt->record;
    const struct field *end = record->fields + record->field_count;
    if (!record_changes(record)) return doubt->args;
    char *after = memcpy(arena_alloc(arena, record->size), doubt->args, record->size);
    record_complete(record, after, stored);
    for (const struct field *set = record->fields; set < end; set++) {
        if (!(set->flags & FIELD_ALTERNATIVE) || is_zero_at(set, doubt->args)) continue;
        for (const struct field *other = record->fields; other < end; other++)
            if ((other->flags & FIELD_ALTERNATIVE) && is_zero_at(other, doubt->args))
                memset(after + other->offset, 0, field_size(other));
    }
    return after;
}

static bool differs(const struct field *field, const void *stored, const void *after)
{
    if (field->type == FIELD_CHOICE && !number_at(field, after)) return false; /* It has no fixed default. */
    if (is_number(field)) return number_at(field, stored) != number_at(field, after);
    if (field->type == FIELD_BOOL) return bool_at(field, stored) != bool_at(field, after);
    if (field->type >= FIELD_TEXTS) return !is_zero_at(field, stored) || !is_zero_at(field, after);
    if (field->type == FIELD_ZONE) /* Its rule may have been updated. */
        return !slice_equal(zone_shown(slice_at(field, stored)), zone_shown(slice_at(field, after)));
    return !slice_equal(slice_at(field, stored), slice_at(field, after));
}

/* --- the decision --- */

static bool resets_any(const struct doubt *doubt, const void *object, const void *stored)
{
    const struct field *overrides = record_flagged(doubt->shown, FIELD_OVERRIDES);
    if (overrides && !is_zero_at(overrides, object)) return true;
    for (size_t i = 0; i < doubt->record->field_count; i++)
        if (differs(&doubt->record->fields[i], stored, doubt->args)) return true;
    return false;
}

/* A client may always turn a companion off or reset it, and may keep a setting that already has no effect. */
static bool disables(const struct doubt *doubt, const void *stored, const void *after, struct arena *arena)
{
    uint64_t companions = needs_companions(doubt->record, doubt->field);
    if (needs_unmet(doubt->record, doubt->field, stored, arena).size) return false;
    for (size_t i = 0; i < doubt->record->field_count; i++) {
        const struct field *field = &doubt->record->fields[i];
        if ((companions >> i & 1) && !is_zero_at(field, after) && !needs_is_default(field, after))
            return true;
    }
    return false;
}

static struct slice message(const struct doubt *doubt, struct slice what, struct arena *arena)
{
    return what.size ? arena_printf(arena, "%.*s %.*s", SLICE_ARGS(doubt->path), SLICE_ARGS(what)) : what;
}

struct slice doubt_decide(const struct doubt *doubt, struct apply *apply)
{
    struct arena *arena = apply->arena;
    struct slice none = {0};
    if (doubt->kind == DOUBT_FUTILE) {
        const char *why = doubt->field->why_futile(apply, doubt->args);
        return why ? message(doubt, slice_text(why), arena) : none;
    }
    const void *object = read_object(apply, doubt);
    if (!object) return doubt->kind == DOUBT_OMISSION ? none : doubt->detail;
    const void *stored = settings_of(object, doubt, arena), *after = settings_after(stored, doubt, arena);
    bool changes = doubt->field ? !shown_field(doubt, doubt->field) || differs(doubt->field, stored, after)
                                : resets_any(doubt, object, stored);
    if (doubt->kind != DOUBT_NEEDS) return changes ? doubt->detail : none;
    if (!changes && !disables(doubt, stored, after, arena)) return none;
    return message(doubt, needs_complaint(doubt->record, doubt->field, after, arena), arena);
}
