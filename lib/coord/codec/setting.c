/* Setting the fields of a record from outside: every value is checked against its table, and a refusal names
 * the field and what is allowed. */
#include "coord/codec/record.h"

#include "base/check.h"
#include "coord/calendar/cron.h"
#include "coord/codec/fraction.h"
#include "coord/codec/number_text.h"
#include "coord/codec/record_field.h"
#include "coord/codec/string_map.h"
#include "coord/operation.h"
#include "coord/codec/time_text.h"

static const uint64_t uint_max = ((uint64_t)1 << 53) - 1;
const char *const false_or_true[] = {"false", "true", NULL};

const struct field *record_field(const struct record *record, struct slice name)
{
    for (size_t i = 0; name.size && i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (name.data[0] == (uint8_t)field->name[0] && !(field->flags & FIELD_HIDDEN) &&
            slice_is(name, field->name))
            return field;
        if (field->alias && name.data[0] == (uint8_t)field->alias[0] && slice_is(name, field->alias))
            return field;
    }
    return NULL;
}

static bool complain(struct setting *setting, const struct field *field, const char *what)
{
    setting->complaint = arena_printf(setting->arena, "%s %s", field->name, what);
    return false;
}

static uint64_t bit(const struct setting *setting, const struct field *field)
{
    size_t position = (size_t)(field - setting->record->fields);
    CHECK(position < setting->record->field_count && position < 64);
    return (uint64_t)1 << position;
}

static bool once(struct setting *setting, const struct field *field)
{
    if (setting->given & bit(setting, field)) return complain(setting, field, "is given twice");
    setting->given |= bit(setting, field);
    return true;
}

static void *place_of(struct setting *setting, const struct field *field)
{
    return (char *)setting->data + field->offset;
}

static bool out_of_range(struct setting *setting, const struct field *field, uint64_t max)
{
    const char *unit = field->type == FIELD_DURATION ? " ms" : "";
    setting->complaint = arena_printf(setting->arena, "%s must be from %llu%s to %llu%s", field->name,
                                      (unsigned long long)field->min, unit, (unsigned long long)max, unit);
    return false;
}

static bool put_number(struct setting *setting, const struct field *field, uint64_t value)
{
    uint64_t max = field->max ? field->max : field->type == FIELD_TIME ? FIELD_TIME_MAX : uint_max;
    if (field->type != FIELD_LEASE && (value < field->min || value > max))
        return out_of_range(setting, field, max);
    memcpy(place_of(setting, field), &value, sizeof value);
    return once(setting, field);
}

static bool put_signed(struct setting *setting, const struct field *field, struct slice text)
{
    uint64_t number;
    text = text_trim(text);
    bool minus = text.size > 1 && *text.data == '-' && text.data[1] != ' ';
    if (!number_from_text(minus ? slice_skip(text, 1) : text, &number))
        return complain(setting, field, FIELD_SIGNED_WANTED);
    int64_t value = minus ? -(int64_t)number : (int64_t)number;
    memcpy(place_of(setting, field), &value, sizeof value);
    return once(setting, field);
}

static bool put_fraction(struct setting *setting, const struct field *field, struct slice text)
{
    if (fraction_from_text(text, field->min, field->max, place_of(setting, field)))
        return once(setting, field);
    setting->complaint = arena_printf(setting->arena, "%s must be a number from %llu to %llu", field->name,
                                      (unsigned long long)field->min, (unsigned long long)field->max);
    return false;
}

uint64_t lease_from_text(struct slice text)
{
    uint64_t lease = 0;
    if (text.size < 2 || text.size > 17 || text.data[0] != 'L' || text.data[1] == '0') return 0;
    for (size_t i = 1; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c >= '0' && c <= '9')
            lease = lease << 4 | (uint64_t)(c - '0');
        else if (c >= 'a' && c <= 'f')
            lease = lease << 4 | (uint64_t)(c - 'a' + 10);
        else
            return 0;
    }
    return lease;
}

static bool plain_text(struct slice text, bool lines)
{
    for (size_t i = 0; i < text.size; i++) {
        bool control = text.data[i] < 0x20 || text.data[i] == 0x7f;
        if (control && !(lines && memchr("\n\r\t", text.data[i], 3))) return false;
    }
    return utf8_valid(text);
}

#define SELECTOR_ADVICE "give it a value, or omit it if it should not restrict the request"

static bool selects(struct setting *setting, const struct field *field, struct slice text)
{
    return text.size || !(field->flags & FIELD_SELECTOR) ||
           complain(setting, field, "is empty; " SELECTOR_ADVICE);
}

static bool check_text(struct setting *setting, const struct field *field, struct slice text)
{
    if (!plain_text(text, field->flags & FIELD_LINES))
        return complain(setting, field, "must be UTF-8 without control characters");
    size_t min = field->type == FIELD_NAME && field->min == 0 ? 1 : (size_t)field->min;
    size_t max = field->max && field->type != FIELD_TEXTS ? (size_t)field->max : 255;
    if (text.size >= min && text.size <= max) return true;
    setting->complaint =
        arena_printf(setting->arena, "%s must be %zu to %zu bytes long", field->name, min, max);
    return false;
}

static bool put_text(struct setting *setting, const struct field *field, struct slice text)
{
    if (!selects(setting, field, text) || !check_text(setting, field, text)) return false;
    text = arena_copy(setting->arena, text);
    memcpy(place_of(setting, field), &text, sizeof text);
    return once(setting, field);
}

static bool put_cron(struct setting *setting, const struct field *field, struct slice text)
{
    struct cron cron;
    const char *why;
    text = text_collapse_spaces(text, setting->arena);
    if (plain_text(text, false) && !cron_parse(text, &cron, &why)) {
        setting->complaint = arena_printf(setting->arena, "%s: %s", field->name, why);
        return false;
    }
    return put_text(setting, field, text);
}

/* Resolved here and now: what is replicated is the rule, whatever is known of the name later. */
static bool put_zone(struct setting *setting, const struct field *field, struct slice text)
{
    struct slice stored;
    text = text_collapse_spaces(text, setting->arena);
    if (!check_text(setting, field, text)) return false;
    enum zone_known known = zone_from_text(text, setting->arena, &stored);
    if (known == ZONE_IRREGULAR)
        return complain(
            setting, field,
            "is a time zone with irregular clock changes, which the built-in table cannot represent; install "
            "tzdata on this node's machine, or use a POSIX rule such as <+01>-1");
    if (known == ZONE_UNKNOWN)
        return complain(
            setting, field,
            "must be a time zone: a name such as Europe/Berlin, UTC, UTC+1, or a POSIX rule such as "
            "CET-1CEST,M3.5.0,M10.5.0/3");
    memcpy(place_of(setting, field), &stored, sizeof stored);
    return once(setting, field);
}

bool setting_bytes(struct setting *setting, const struct field *field, struct slice bytes)
{
    size_t max = field->max ? (size_t)field->max : 255;
    if (field->type != FIELD_BYTES) return complain(setting, field, "has the wrong type");
    if (!selects(setting, field, bytes)) return false;
    if (bytes.size < field->min || bytes.size > max) {
        setting->complaint = arena_printf(setting->arena, "%s must be %zu to %zu bytes long", field->name,
                                          (size_t)field->min, max);
        return false;
    }
    bytes = arena_copy(setting->arena, bytes);
    memcpy(place_of(setting, field), &bytes, sizeof bytes);
    return once(setting, field);
}

static bool put_choice(struct setting *setting, const struct field *field, struct slice text)
{
    struct buffer all = {0};
    for (uint64_t i = 0; field->choices[i]; i++) {
        if (text_is(text_trim(text), field->choices[i])) {
            buffer_free(&all);
            uint64_t value = i + 1;
            memcpy(place_of(setting, field), &value, sizeof value);
            return once(setting, field);
        }
        buffer_printf(&all, "%s%s", i ? ", " : "", field->choices[i]);
    }
    setting->complaint =
        arena_printf(setting->arena, "%s must be one of: %.*s", field->name, SLICE_ARGS(buffer_slice(&all)));
    buffer_free(&all);
    return false;
}

bool setting_bool(struct setting *setting, const struct field *field, bool value)
{
    if (field->type == FIELD_CHOICE) return put_choice(setting, field, slice_text(false_or_true[value]));
    if (field->type != FIELD_BOOL) return complain(setting, field, "cannot be true or false");
    memcpy(place_of(setting, field), &value, sizeof value);
    return once(setting, field);
}

/* True is Python's, 1 that of PHP, on that of an HTML form. */
static bool put_bool(struct setting *setting, const struct field *field, struct slice text)
{
    static const char *const words[] = {"true", "false", "1", "0", "yes", "no", "on", "off"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (text_is(text_trim(text), words[i])) return setting_bool(setting, field, i % 2 == 0);
    return complain(setting, field, FIELD_BOOL_WANTED);
}

bool setting_uint(struct setting *setting, const struct field *field, uint64_t value)
{
    if (field->type != FIELD_UINT && field->type != FIELD_DURATION && field->type != FIELD_TIME)
        return complain(setting, field, "cannot be a number");
    return put_number(setting, field, field->type == FIELD_TIME ? time_from_number(value) : value);
}

bool setting_json(struct setting *setting, const struct field *field, struct slice compact_json)
{
    if (field->type != FIELD_JSON) return complain(setting, field, "has the wrong type");
    size_t max = field->max ? (size_t)field->max : 4096;
    if (compact_json.size > max) {
        setting->complaint =
            arena_printf(setting->arena, "%s must be at most %zu bytes of JSON", field->name, max);
        return false;
    }
    if ((field->flags & FIELD_STRING_MAP) && !string_map_parse(&compact_json, setting->arena))
        return complain(setting, field, STRING_MAP_WANTED);
    compact_json = arena_copy(setting->arena, compact_json);
    memcpy(place_of(setting, field), &compact_json, sizeof compact_json);
    return once(setting, field);
}

/* A query parameter can only be text: it becomes a JSON string. */
static bool put_text_as_json(struct setting *setting, const struct field *field, struct slice text)
{
    if (!utf8_valid(text)) return complain(setting, field, "must be UTF-8");
    struct buffer out = {0};
    json_text(&(struct json){&out, false}, text);
    bool done = setting_json(setting, field, buffer_slice(&out));
    buffer_free(&out);
    return done;
}

static bool put_lease(struct setting *setting, const struct field *field, struct slice text)
{
    uint64_t lease = lease_from_text(text);
    if (!lease) return complain(setting, field, "must be a lease ID, such as L32c00");
    return put_number(setting, field, lease);
}

/* Returns true for ["a"], ['a', 'b'] and [a,b], but not for names such as [a] or [::1]:80,[::2]. */
static bool looks_like_array(struct slice text)
{
    text = text_trim(text);
    if (text.size < 3 || text.data[0] != '[' || text.data[text.size - 1] != ']') return false;
    struct slice inside = text_trim(slice_of(text.data + 1, text.size - 2));
    if (slice_starts_with(inside, SLICE("\"")) || slice_starts_with(inside, SLICE("'"))) return true;
    return memchr(inside.data, ',', inside.size) && !memchr(inside.data, ']', inside.size);
}

/* Blanks around the items of a list are ignored. Text without a comma is one item, exactly as written. */
static bool put_items(struct setting *setting, const struct field *field, struct slice text)
{
    if (looks_like_array(text))
        return complain(
            setting, field,
            "looks like a JSON array: separate the items with commas, without brackets or quotes, "
            "or send the array in a JSON body");
    if (text.size && !memchr(text.data, ',', text.size)) return setting_item(setting, field, text);
    for (text = text_trim(text); text.size;)
        if (!setting_item(setting, field, text_trim(slice_take_until(&text, ',')))) return false;
    return true;
}

bool setting_text(struct setting *setting, const struct field *field, struct slice text)
{
    uint64_t number;
    switch ((enum field_type)field->type) {
    case FIELD_UINT:
        if (field->flags & FIELD_SIGNED) return put_signed(setting, field, text);
        if (field->flags & FIELD_FRACTION) return put_fraction(setting, field, text);
        return number_from_text(text, &number) ? put_number(setting, field, number)
                                               : complain(setting, field, FIELD_UINT_WANTED);
    case FIELD_TIME:
        return time_from_text(number_plain(text, setting->arena), &number)
                   ? put_number(setting, field, number)
                   : complain(setting, field, FIELD_TIME_WANTED);
    case FIELD_DURATION:
        return duration_from_text(number_plain(text, setting->arena), &number)
                   ? put_number(setting, field, number)
                   : complain(setting, field, FIELD_DURATION_WANTED);
    case FIELD_LEASE:
        return put_lease(setting, field, text);
    case FIELD_CHOICE:
        return field->choices == false_or_true ? put_bool(setting, field, text)
                                               : put_choice(setting, field, text);
    case FIELD_BOOL:
        return put_bool(setting, field, text);
    case FIELD_TEXT:
    case FIELD_NAME:
        return put_text(setting, field, text);
    case FIELD_CRON:
        return put_cron(setting, field, text);
    case FIELD_ZONE:
        return put_zone(setting, field, text);
    case FIELD_JSON:
        if (field->flags & FIELD_STRING_MAP) return setting_json(setting, field, text);
        return put_text_as_json(setting, field, text);
    case FIELD_BYTES:
        return setting_bytes(setting, field, text);
    case FIELD_TEXTS:
    case FIELD_LEASES:
        return put_items(setting, field, text);
    case FIELD_OPERATIONS:
    case FIELD_RESULTS:
    case FIELD_REMAINING:
    case FIELD_LIST:
    case FIELD_RECORD:
        break;
    }
    return complain(setting, field, "cannot be set in a query string or form; send it in a JSON body");
}

/* Lists double their room in the arena; what they outgrow lies there until the request ends. */
static void *grown(struct setting *setting, const struct field *field, size_t item_size)
{
    struct list list;
    memcpy(&list, place_of(setting, field), sizeof list);
    size_t max = field->max ? (size_t)field->max : 1000;
    if (list.count == max) {
        setting->complaint = arena_printf(setting->arena, "%s must have at most %zu items", field->name, max);
        return NULL;
    }
    if ((list.count & (list.count - 1)) == 0) {
        size_t room = list.count ? list.count * 2 : 1;
        void *items = arena_alloc(setting->arena, room * item_size);
        if (list.count) memcpy(items, list.items, list.count * item_size);
        list.items = items;
    }
    void *item = (char *)list.items + list.count++ * item_size;
    memcpy(place_of(setting, field), &list, sizeof list);
    setting->given |= bit(setting, field);
    return item;
}

bool setting_item(struct setting *setting, const struct field *field, struct slice text)
{
    if (field->type == FIELD_TEXTS) {
        if (!check_text(setting, field, text)) return false;
        struct slice *item = grown(setting, field, sizeof *item);
        if (!item) return false;
        *item = arena_copy(setting->arena, text);
        return true;
    }
    if (field->type != FIELD_LEASES) return complain(setting, field, "is not a list");
    uint64_t lease = lease_from_text(text);
    if (!lease && !(field->flags & FIELD_EACH))
        return complain(setting, field, "must contain only lease IDs, such as L32c00");
    uint64_t *item = grown(setting, field, sizeof *item);
    if (item) *item = lease;
    return item;
}

void *setting_operation(struct setting *setting, const struct field *field, struct slice name,
                        const struct operation **operation)
{
    *operation = field->type == FIELD_OPERATIONS ? operation_among(field->among, 0, &name) : NULL;
    if (field->type != FIELD_OPERATIONS) {
        complain(setting, field, "is not a list of operations");
    } else if (!*operation) {
        setting->complaint = arena_printf(setting->arena, "%s: there is no operation \"%.*s\"", field->name,
                                          (int)(name.size < 64 ? name.size : 64), (const char *)name.data);
    } else if (!operation_in_txn(*operation)) {
        setting->complaint = arena_printf(
            setting->arena, "%s: %s is not allowed in a transaction; send it as a separate request",
            field->name, (*operation)->name);
    } else {
        struct operation_item *item = grown(setting, field, sizeof *item);
        if (!item) return NULL;
        *item = (struct operation_item){*operation, arena_alloc(setting->arena, (*operation)->args->size)};
        return item->args;
    }
    return NULL;
}

void *setting_record(struct setting *setting, const struct field *field)
{
    if (field->type == FIELD_LIST) return grown(setting, field, field->record->size);
    if (field->type != FIELD_RECORD) {
        complain(setting, field, "is not an object");
        return NULL;
    }
    if (!once(setting, field)) return NULL;
    void *nested = arena_alloc(setting->arena, field->record->size);
    memcpy(place_of(setting, field), &nested, sizeof nested);
    return nested;
}

/* Sets the BOOL whose name is the prefix and the field's name, if there is one (FIELD_DEFAULTED). */
static void put_marker(struct setting *setting, const struct field *field, const char *prefix)
{
    for (size_t i = 0; (field->flags & FIELD_DEFAULTED) && i < setting->record->field_count; i++) {
        const struct field *marker = &setting->record->fields[i];
        if (marker->type == FIELD_BOOL && (marker->flags & FIELD_DEFAULTED) &&
            slice_starts_with(slice_text(marker->name), slice_text(prefix)) &&
            strcmp(marker->name + strlen(prefix), field->name) == 0)
            *(bool *)place_of(setting, marker) = true;
    }
}

static void put_default(struct setting *setting, const struct field *field)
{
    if (field->initial) memcpy(place_of(setting, field), &field->initial, sizeof field->initial);
    put_marker(setting, field, "default_");
}

bool setting_null(struct setting *setting, const struct field *field)
{
    if (field->flags & FIELD_SELECTOR) return complain(setting, field, "is null; " SELECTOR_ADVICE);
    if (!record_changes(setting->record)) return true;
    if (field->flags & FIELD_REQUIRED)
        return complain(setting, field, "cannot be null, because it has no default");
    put_default(setting, field);
    return once(setting, field);
}

static void note_given(struct setting *setting, const struct field *place)
{
    uint64_t numbers = 0;
    for (size_t i = 0; i < setting->record->field_count; i++)
        numbers |= (setting->given >> i & 1) << setting->record->fields[i].number;
    memcpy(place_of(setting, place), &numbers, sizeof numbers);
}

static bool contradict(struct setting *setting, const struct field *one, const struct field *other)
{
    setting->complaint =
        arena_printf(setting->arena, "%s contradicts %s; set only one of them", one->name, other->name);
    return false;
}

/* FIELD_AGREES: rows know no 0 that was given, and would take the other field alone. */
static bool agrees(struct setting *setting)
{
    const struct field *zero = NULL, *other = NULL;
    for (size_t i = 0; i < setting->record->field_count; i++) {
        const struct field *field = &setting->record->fields[i];
        if (!(field->flags & FIELD_AGREES) || !(setting->given >> i & 1)) continue;
        if (field->type == FIELD_CHOICE) return true;
        if (is_zero_at(field, setting->data))
            zero = field;
        else
            other = field;
    }
    return !zero || !other || contradict(setting, zero, other);
}

static bool is_filled(struct setting *setting, const struct field *field)
{
    return ((const struct slice *)place_of(setting, field))->size > 0;
}

const struct field *setting_missing(struct setting *setting)
{
    const struct field *either = NULL;
    bool filled = false;
    for (size_t i = 0; i < setting->record->field_count; i++) {
        const struct field *field = &setting->record->fields[i];
        if (record_requires(setting->record, field) && !(setting->given >> i & 1)) return field;
        if (!(field->flags & FIELD_EITHER)) continue;
        if (!either) either = field;
        filled |= is_filled(setting, field);
    }
    return filled ? NULL : either;
}

/* FIELD_EITHER */
static bool is_one(struct setting *setting)
{
    const struct field *one = NULL;
    for (size_t i = 0; i < setting->record->field_count; i++) {
        const struct field *field = &setting->record->fields[i];
        if (!(field->flags & FIELD_EITHER) || !is_filled(setting, field)) continue;
        if (one) return contradict(setting, one, field);
        one = field;
    }
    return true;
}

bool setting_done(struct setting *setting)
{
    const struct field *changes = record_changes(setting->record), *missing = setting_missing(setting);
    if (missing) return complain(setting, missing, "is missing");
    for (size_t i = 0; i < setting->record->field_count; i++) {
        const struct field *field = &setting->record->fields[i];
        bool has_default = field->initial || (field->flags & FIELD_DEFAULTED);
        if (!has_default || changes) continue;
        if (setting->given >> i & 1)
            put_marker(setting, field, "explicit_");
        else
            put_default(setting, field);
    }
    if (changes) note_given(setting, changes);
    return is_one(setting) && agrees(setting);
}

/* --- changes --- */

void record_complete(const struct record *changes, void *data, const void *from)
{
    uint64_t given;
    memcpy(&given, (const char *)data + record_changes(changes)->offset, sizeof given);
    for (size_t i = 0; i < changes->field_count; i++) {
        const struct field *field = &changes->fields[i];
        if (!(given >> field->number & 1))
            memcpy((char *)data + field->offset, (const char *)from + field->offset, field_size(field));
    }
}
