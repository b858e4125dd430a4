#include "coordd/cli/settings/values.h"

#include "base/json_read.h"
#include "coord/codec/number_text.h"
#include "coord/codec/record_field.h"

bool value_is_setting(const struct field *field)
{
    return field->number > 1 && !(field->flags & FIELD_HIDDEN) && strcmp(field->name, "if_match") != 0;
}

struct slice value_in_args(struct arena *arena, const struct field *field, const void *args)
{
    if (field->choices == false_or_true) return slice_text(number_at(field, args) == 2 ? "true" : "false");
    if (field->type == FIELD_CHOICE && !number_at(field, args))
        return arena_printf(arena, "\"%s\"", field->choices[0]);
    struct buffer object = {0};
    record_json(&(struct record){.fields = field, .field_count = 1}, args, &(struct json){.out = &object});
    struct slice value = arena_copy(arena, json_member(buffer_slice(&object), field->name, arena));
    buffer_free(&object);
    return value.size ? value : SLICE("{}"); /* Only an empty string map is omitted. */
}

struct slice value_default(struct arena *arena, const struct field *field)
{
    const uint64_t member[2] = {field->initial}; /* This is large enough for every type. */
    struct field alone = *field;
    alone.offset = 0;
    return value_in_args(arena, &alone, member);
}

struct slice value_in_view(struct arena *arena, const struct field *field, struct slice view)
{
    const char *name = field->shown ? field->shown : field->name;
    struct slice config = json_member(view, "config", arena), value = {0};
    if (config.size) value = json_member(config, name, arena);
    if (!value.size) value = json_member(view, name, arena);
    return value.size && !slice_is(value, "null") ? value : value_default(arena, field);
}

bool value_is_override(struct arena *arena, const struct field *field, struct slice view)
{
    return value_is_listed(arena, field, json_member(view, "overrides", arena));
}

bool view_has(struct arena *arena, struct slice view, const char *name)
{
    struct slice value = json_member(view, name, arena);
    return slice_is(value, "true") || (slice_starts_with_digit(value) && !slice_is(value, "0"));
}

bool value_is_listed(struct arena *arena, const struct field *field, struct slice names)
{
    struct slice name;
    if (!names.size) return false;
    for (names = json_inside(names); json_next(&names, NULL, &name);)
        if (slice_is(json_unquote(name, arena), field->name)) return true;
    return false;
}

static bool has_entry(struct arena *arena, struct slice object, struct slice key, struct slice value)
{
    struct slice inside = json_inside(object), name, item;
    while (json_next(&inside, &name, &item))
        if (values_equal(arena, name, key)) return values_equal(arena, item, value);
    return false;
}

bool values_equal(struct arena *arena, struct slice one, struct slice other)
{
    if (slice_equal(one, other)) return true;
    uint8_t type = one.data[0];
    if (type != other.data[0]) return false;
    if (type == '"') return slice_equal(json_unquote(one, arena), json_unquote(other, arena));
    if (type != '{' && type != '[') return false;
    struct slice left = json_inside(one), right = json_inside(other), key = {0}, left_item, right_item;
    struct slice *name = type == '{' ? &key : NULL;
    while (json_next(&left, name, &left_item)) {
        if (!json_next(&right, name, &right_item)) return false;
        if (name ? !has_entry(arena, one, key, right_item) : !values_equal(arena, left_item, right_item))
            return false;
    }
    return !json_next(&right, name, &right_item);
}

void value_write(const struct field *field, struct slice value, struct buffer *out)
{
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    uint64_t ms;
    if (field->type != FIELD_DURATION || !number_from_text(value, &ms) || !ms) {
        json_escape_controls(value, out);
        return;
    }
    size_t i = 0;
    while (ms % units[i].ms) i++;
    buffer_printf(out, "\"%llu%s\"", (unsigned long long)(ms / units[i].ms), units[i].name);
}
