#include "coordd/cli/settings/merge.h"

#include "coord/codec/needs.h"
#include "coord/codec/record_field.h"
#include "coordd/cli/settings/values.h"

static bool is_state(const struct field *field)
{
    return strcmp(field->name, "paused") == 0 || strcmp(field->name, "draining") == 0;
}

static struct slice finish(struct arena *arena, struct buffer *items, const char *brackets)
{
    if (!items->size) return slice_text(brackets);
    items->data[0] = (uint8_t)brackets[0]; /* Each item starts with a comma. */
    buffer_add_byte(items, (uint8_t)brackets[1]);
    struct slice json = arena_copy(arena, buffer_slice(items));
    buffer_free(items);
    return json;
}

struct slice merge_owned_settings(const struct declaration *declaration)
{
    const struct setting *put = &declaration->put;
    struct buffer names = {0};
    for (size_t i = 0; i < put->record->field_count; i++) {
        const struct field *field = &put->record->fields[i];
        if (!value_is_setting(field) || !declaration_sets(declaration, field)) continue;
        /* Removing `paused: false` from a file must not end an operator's later pause. */
        if (is_state(field) && slice_is(value_in_args(put->arena, field, put->data), "false")) continue;
        buffer_printf(&names, ",\"%s\"", field->name);
    }
    return finish(put->arena, &names, "[]");
}

/* Returns the value for a setting that the file omits, or an empty slice if the PUT should omit it too. */
static struct slice omitted_value(const struct setting *put, const struct field *field, struct slice owned,
                                  struct slice view)
{
    struct arena *arena = put->arena;
    bool is_owned = value_is_listed(arena, field, owned);
    /* A PUT keeps the state of a queue, and an operator's pause of a schedule. */
    if (field->choices == false_or_true && is_state(field))
        return is_owned ? SLICE("false") : (struct slice){0};
    if (is_owned || (is_state(field) && view_has(arena, view, "paused_by_operator")))
        return (struct slice){0};
    /* The file specifies one of these two, which replaces the other. */
    if (strcmp(field->name, "cron") == 0 || strcmp(field->name, "every") == 0) return (struct slice){0};
    /* An interval also replaces the pattern's time zone. */
    if (field->type == FIELD_ZONE && needs_unmet(put->record, field, put->data, arena).size &&
        !view_has(arena, view, "every_ms"))
        return (struct slice){0};
    struct slice value = value_in_view(arena, field, view);
    if (value_is_override(arena, field, view)) return value;
    bool is_derived = field->type == FIELD_CHOICE && !field->initial;
    return is_derived || slice_equal(value, value_default(arena, field)) ? (struct slice){0} : value;
}

struct slice merge_body(enum section section, const struct declaration *declaration, struct slice owned,
                        struct slice view)
{
    const struct record *record = declaration->put.record;
    struct arena *arena = declaration->put.arena;
    struct slice body = declaration->source->json;
    struct buffer fields = {0};
    for (struct slice inside = json_inside(body), key, value; json_next(&inside, &key, &value);)
        buffer_printf(&fields, ",%.*s:%.*s", SLICE_ARGS(key), SLICE_ARGS(value));
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (!value_is_setting(field) || declaration_sets(declaration, field) ||
            json_member(body, field->name, arena).size)
            continue;
        struct slice value = omitted_value(&declaration->put, field, owned, view);
        if (!value.size) continue;
        buffer_printf(&fields, ",\"%s\":", field->name);
        if (field->type == FIELD_DURATION)
            value_write(field, value, &fields);
        else
            buffer_add_slice(&fields, value);
        if (!is_state(field))
            cli_message(declaration->document->args,
                        "the %s %.*s keeps its %s, which this owner did not apply",
                        section_names[section].singular, SLICE_ARGS(declaration->source->key), field->name);
    }
    return finish(arena, &fields, "{}");
}
