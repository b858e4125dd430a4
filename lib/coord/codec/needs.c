/* See needs.h. */
#include "coord/codec/needs.h"

#include "base/check.h"
#include "coord/calendar/zone.h"
#include "coord/codec/record_field.h"

struct term {
    bool excludes;
    struct slice text, choice; /* `text` lacks the "!". */
    const struct field *field;
};

static struct term take_term(const struct record *record, struct slice *needs)
{
    struct term term = {.text = slice_take_until(needs, ' ')};
    term.excludes = slice_starts_with(term.text, SLICE("!"));
    term.choice = term.text = slice_skip(term.text, term.excludes);
    term.field = record_field(record, slice_take_until(&term.choice, '='));
    CHECK(term.field);
    return term;
}

static bool holds(const struct term *term, const void *data)
{
    if (is_zero_at(term->field, data)) return false;
    return !term->choice.size ||
           slice_is(term->choice, term->field->choices[number_at(term->field, data) - 1]);
}

struct slice needs_unmet(const struct record *record, const struct field *field, const void *data,
                         struct arena *arena)
{
    struct slice missing = {0};
    bool has_one = false;
    for (struct slice rest = slice_text(field->needs ? field->needs : ""); rest.size;) {
        struct term term = take_term(record, &rest);
        if (holds(&term, data)) {
            if (term.excludes) return arena_printf(arena, "with %.*s", SLICE_ARGS(term.text));
            has_one = true;
        } else if (!term.excludes) {
            missing = missing.size
                          ? arena_printf(arena, "%.*s or %.*s", SLICE_ARGS(missing), SLICE_ARGS(term.text))
                          : arena_printf(arena, "without %.*s", SLICE_ARGS(term.text));
        }
    }
    return has_one ? (struct slice){0} : missing;
}

uint64_t needs_companions(const struct record *record, const struct field *field)
{
    uint64_t companions = 0;
    for (struct slice rest = slice_text(field->needs ? field->needs : ""); rest.size;)
        companions |= (uint64_t)1 << (take_term(record, &rest).field - record->fields);
    return companions;
}

/* The first choice of a field without a fixed default is what its omission usually means. */
bool needs_is_default(const struct field *field, const void *data)
{
    if (field->type == FIELD_ZONE) return slice_is(zone_rule(slice_at(field, data)), "UTC0");
    if (!is_number(field)) return is_zero_at(field, data);
    uint64_t number = number_at(field, data);
    return number == field->initial || (field->type == FIELD_CHOICE && !field->initial && number == 1);
}

struct slice needs_complaint(const struct record *record, const struct field *field, const void *data,
                             struct arena *arena)
{
    if (needs_is_default(field, data)) return (struct slice){0};
    struct slice unmet = needs_unmet(record, field, data, arena);
    if (!unmet.size) return unmet;
    return arena_printf(arena, "has no effect %.*s; change that, or %s %s", SLICE_ARGS(unmet),
                        record_changes(record) ? "send null as" : "omit", field->name);
}
