#include "api/call/argument.h"

#include "coord/calendar/cron.h"
#include "coord/codec/needs.h"
#include "coord/codec/number_text.h"
#include "coord/codec/record_field.h"
#include "coord/codec/time_text.h"

/* Names come from outside; what is shown of them is short and printable. */
static struct slice shown(struct argument *argument, struct slice name)
{
    enum { SHOWN_MAX = 64 };
    if (!name.size) return SLICE("\"\"");
    struct slice cut = slice_of(name.data, name.size < SHOWN_MAX ? name.size : SHOWN_MAX);
    struct slice copy = arena_copy(argument->setting.arena, cut);
    for (size_t i = 0; i < copy.size; i++)
        if (copy.data[i] < 0x20 || copy.data[i] >= 0x7f) ((uint8_t *)(uintptr_t)copy.data)[i] = '?';
    return copy;
}

static void add_path(const struct argument *argument, struct buffer *path)
{
    if (!argument->outer) return;
    add_path(argument->outer, path);
    buffer_add_text(path, argument->record->name);
    if (argument->item) buffer_printf(path, "[%zu]", argument->item - 1);
    buffer_add_byte(path, '.');
}

struct slice argument_path(const struct argument *argument, struct slice name)
{
    uint8_t room[256];
    struct buffer path = BUFFER_ON(room);
    add_path(argument, &path);
    buffer_add_slice(&path, name);
    struct slice copy = arena_copy(argument->setting.arena, buffer_slice(&path));
    buffer_free(&path);
    return copy;
}

bool argument_refuse(struct argument *argument, struct slice name, const char *what)
{
    struct slice path = argument_path(argument, shown(argument, name));
    argument->problem->outcome = OUTCOME_BAD_FIELD;
    argument->problem->field = path;
    argument->problem->detail = arena_printf(argument->setting.arena, "%.*s %s", SLICE_ARGS(path), what);
    return false;
}

bool argument_refuse_complaint(struct argument *argument, const struct field *field)
{
    argument->problem->outcome = OUTCOME_BAD_FIELD;
    argument->problem->field = argument_path(argument, field ? slice_text(field->name) : (struct slice){0});
    argument->problem->detail = argument_path(argument, argument->setting.complaint);
    return false;
}

static void refuse_unknown(struct argument *argument, struct slice name)
{
    const struct record *record = argument->setting.record;
    struct buffer known = {0};
    for (size_t i = 0; i < record->field_count; i++)
        if (!(record->fields[i].flags & FIELD_HIDDEN))
            buffer_printf(&known, "%s%s", known.size ? ", " : "", record->fields[i].name);
    struct slice what =
        known.size ? arena_printf(argument->setting.arena, "is unknown here; the valid parameters are %.*s",
                                  SLICE_ARGS(buffer_slice(&known)))
                   : SLICE("is unknown here; this operation has no parameters");
    buffer_free(&known);
    argument_refuse(argument, name, (const char *)what.data);
}

const struct field *argument_field(struct argument *argument, struct slice name)
{
    const struct field *field = record_field(argument->setting.record, name);
    if (!field) {
        refuse_unknown(argument, name);
        return NULL;
    }
    size_t position = (size_t)(field - argument->setting.record->fields);
    if (argument->setting.given >> position & 1) {
        argument_refuse(argument, name, "is given twice");
        return NULL;
    }
    return field;
}

void argument_warn_of(struct argument *argument, const char *name, struct slice text)
{
    enum { WARNING_MAX = 400 };
    struct slice *warning = &argument->problem->warning, path = argument_path(argument, slice_text(name));
    if (warning->size > WARNING_MAX) return;
    struct arena *arena = argument->setting.arena;
    *warning =
        warning_join(arena, *warning, arena_printf(arena, "%.*s: %.*s", SLICE_ARGS(path), SLICE_ARGS(text)));
}

/* A member has a lease, so it is a grant. The settings that an on_expire action will find are not known yet. */
static bool sets_stored_settings(const struct argument *argument)
{
    for (const struct argument *each = argument; each->outer; each = each->outer)
        if (each->record->flags & FIELD_LATER) return false;
    for (size_t i = 0; argument->shown && i < argument->shown->field_count; i++)
        if (argument->shown->fields[i].type == FIELD_LEASE) return false;
    return argument->shown;
}

void argument_doubt(struct argument *argument, enum doubt_kind kind, const char *name,
                    const struct field *field, struct slice what)
{
    struct arena *arena = argument->setting.arena;
    if (!what.size && !sets_stored_settings(argument)) return;
    struct doubt *doubt = arena_alloc(arena, sizeof *doubt);
    struct slice path = argument_path(argument, slice_text(name));
    *doubt = (struct doubt){
        .kind = kind,
        .path = path,
        .detail = what.size ? arena_printf(arena, "%.*s %.*s", SLICE_ARGS(path), SLICE_ARGS(what)) : what,
        .shown = sets_stored_settings(argument) ? argument->shown : NULL,
        .record = argument->setting.record,
        .args = argument->setting.data,
        .field = field};
    CHAIN_APPEND(&argument->problem->doubts, doubt, link);
}

bool argument_settle(struct problem *problem)
{
    CHAIN_EACH (doubt, &problem->doubts, link) {
        if (doubt->shown) continue;
        problem->outcome = doubt_outcome(doubt);
        problem->field = doubt->path;
        problem->detail = doubt->detail;
        return false;
    }
    return true;
}

struct slice argument_missing_unit(struct arena *arena, struct slice text, uint64_t max_ms)
{
    unsigned long long number = duration_bare_ms(number_plain(text, arena));
    if (!duration_suggests_seconds(number, max_ms)) return (struct slice){0};
    return arena_printf(arena, "needs a unit; write %llus for seconds, or %llums for milliseconds", number,
                        number);
}

/* A client that writes such a small number probably means a duration from now. */
static struct slice time_in_1970(struct arena *arena, struct slice text)
{
    unsigned long long number = duration_bare_ms(number_plain(text, arena));
    if (!number || number >= 1000000000) return (struct slice){0};
    return arena_printf(
        arena, "would be a time in 1970; instead of %llu, write a timestamp such as 2026-12-24T08:00:00Z",
        number);
}

static struct slice doubt_about(struct arena *arena, const struct field *field, struct slice text)
{
    /* The OpenAPI specification states defaults as numbers, and clients may send them. */
    if (field->type == FIELD_DURATION && duration_bare_ms(number_plain(text, arena)) != field->initial)
        return argument_missing_unit(arena, text, field->max);
    if (field->type == FIELD_TIME) return time_in_1970(arena, text);
    const char *ambiguity =
        field->type == FIELD_CRON ? cron_ambiguity(text_collapse_spaces(text, arena)) : NULL;
    return ambiguity ? slice_text(ambiguity) : (struct slice){0};
}

/* If the value is also out of range, the doubt explains that better. */
bool argument_text(struct argument *argument, const struct field *field, struct slice text)
{
    struct slice doubt = doubt_about(argument->setting.arena, field, text);
    bool is_valid = setting_text(&argument->setting, field, text);
    if (!doubt.size) return is_valid || argument_refuse_complaint(argument, field);
    if (!is_valid) return argument_refuse(argument, slice_text(field->name), (const char *)doubt.data);
    argument_doubt(argument, DOUBT_VALUE, field->name, field, doubt);
    return true;
}

/* The record that is given by its members; this is the first, or one after it. NULL: refused. */
static struct argument *nested_of(struct argument *argument, const struct field *record)
{
    struct argument *nested = argument->nested;
    while (nested && nested->record != record) nested = nested->next_nested;
    if (nested) return nested;
    struct arena *arena = argument->setting.arena;
    if (!argument_field(argument, slice_text(record->name))) return NULL;
    nested = arena_alloc(arena, sizeof *nested);
    *nested = (struct argument){
        .setting = {.record = record->record,
                    .data = setting_record(&argument->setting, record),
                    .arena = arena},
        .outer = argument,
        .record = record,
        .problem = argument->problem,
        .next_nested = argument->nested,
    };
    argument->nested = nested;
    return nested;
}

/* "names=a&names=b", or "names[]=a&names[]=b": libraries write lists so. NULL: it is no list. */
static const struct field *list_called(const struct argument *argument, struct slice name)
{
    bool brackets = name.size > 2 && memcmp(name.data + name.size - 2, "[]", 2) == 0;
    if (brackets) name.size -= 2;
    const struct field *field = record_field(argument->setting.record, name);
    return field && (field->type == FIELD_TEXTS || field->type == FIELD_LEASES) ? field : NULL;
}

bool argument_named(struct argument *argument, struct slice name, struct slice text)
{
    const uint8_t *dot = name.size ? memchr(name.data, '.', name.size) : NULL;
    size_t before = dot ? (size_t)(dot - name.data) : 0;
    const struct field *record =
        dot ? record_field(argument->setting.record, slice_of(name.data, before)) : NULL;
    if (record && record->type == FIELD_RECORD) {
        struct argument *nested = nested_of(argument, record);
        return nested && argument_named(nested, slice_skip(name, before + 1), text);
    }
    const struct field *list = list_called(argument, name);
    const struct field *field = list ? list : argument_field(argument, name);
    return field && argument_text(argument, field, text);
}

const struct field *argument_omission(const struct argument *argument)
{
    const struct setting *setting = &argument->setting;
    const struct field *field = record_flagged(setting->record, FIELD_EXPECTED);
    if (!field || setting->given >> (field - setting->record->fields) & 1) return NULL;
    return needs_unmet(setting->record, field, setting->data, setting->arena).size ? NULL : field;
}

static void doubt_omission(struct argument *argument)
{
    const struct field *field = argument_omission(argument);
    if (!field) return;
    argument_doubt(argument, DOUBT_OMISSION, field->name, field,
                   field->type == FIELD_LIST ? SLICE("is missing or null; for an empty list, send []")
                                             : SLICE("is missing or null; for an empty value, send \"\""));
}

static void doubt_needs(struct argument *argument, const struct field *field, bool is_given)
{
    const struct setting *setting = &argument->setting;
    bool is_partial = record_changes(setting->record);
    if (!is_given && !is_partial) return;
    if (is_partial) {
        uint64_t companions = needs_companions(setting->record, field) & setting->given;
        if (is_given || companions) argument_doubt(argument, DOUBT_NEEDS, field->name, field, SLICE(""));
    } else {
        struct slice what = needs_complaint(setting->record, field, setting->data, setting->arena);
        if (what.size) argument_doubt(argument, DOUBT_NEEDS, field->name, field, what);
    }
}

static void doubt_effects(struct argument *argument)
{
    const struct record *record = argument->setting.record;
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (field->needs) doubt_needs(argument, field, argument->setting.given >> i & 1);
        if (field->why_futile && !is_zero_at(field, argument->setting.data))
            argument_doubt(argument, DOUBT_FUTILE, field->name, field, SLICE(""));
    }
}

/* The revision is not used as a condition, because clients also restore saved responses on purpose. */
static void warn_of_lost_update(struct argument *argument)
{
    const struct record *record = argument->setting.record;
    const struct field *condition = record_field(record, SLICE("if_match"));
    if (!argument->sent_back || (condition && record_number(record, argument->setting.data, "if_match")))
        return;
    if (!record_field(argument->shown, SLICE("revision"))) {
        /* Only a group member has no revision. */
        argument_warn_of(
            argument, "token",
            SLICE("does not show whether the member has changed, so this request overwrites any "
                  "changes since you read it; to update a member, send its token and all current "
                  "details instead of a saved response"));
        return;
    }
    argument_warn_of(
        argument, "revision",
        arena_printf(argument->setting.arena,
                     "not checked, so this request overwrites any changes since that revision; %s",
                     condition ? "to prevent that, send it as if_match"
                               : "send only the settings that you change, with PATCH"));
}

bool argument_done(struct argument *argument)
{
    doubt_omission(argument);
    warn_of_lost_update(argument);
    for (struct argument *nested = argument->nested; nested; nested = nested->next_nested)
        if (!argument_done(nested)) return false;
    if (setting_done(&argument->setting)) {
        doubt_effects(argument);
        return true;
    }
    const struct field *field = setting_missing(&argument->setting);
    argument_refuse_complaint(argument, field);
    if (field) return false;
    argument->problem->outcome = OUTCOME_SENSELESS; /* each may be given, but not all of them */
    argument->problem->field = (struct slice){0};
    return false;
}
