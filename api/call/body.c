/* Bodies into arguments: walks the tables of the records beside the text. */
#include "api/call/body.h"

#include "api/call/condition.h"
#include "api/call/decoded_size.h"
#include "api/call/empty_put.h"
#include "api/call/form.h"
#include "base/base64.h"
#include "base/json_read.h"
#include "coord/codec/number_text.h"
#include "coord/codec/record_field.h"
#include "coord/operation.h"

static bool refuse_json(struct argument *argument, size_t offset, struct slice detail)
{
    argument->problem->outcome = OUTCOME_BAD_JSON;
    argument->problem->has_byte_offset = true;
    argument->problem->byte_offset = offset;
    argument->problem->detail = detail;
    return false;
}

/* --- members into fields --- */

enum { STRING = '"', OBJECT = '{', ARRAY = '[' }; /* how values begin */

static bool is_null(struct slice value)
{
    return value.data[0] == 'n';
}

/* As it was written. Line breaks between its parts go, since every answer and event is one line; and what is
 * too long so is given its shortest form. */
static bool set_json(struct argument *argument, const struct field *field, struct slice value)
{
    struct buffer text = {0};
    bool lines = memchr(value.data, '\n', value.size) || memchr(value.data, '\r', value.size), done = false;
    for (int form = lines ? JSON_ONE_LINE : JSON_VERBATIM; !done && form <= JSON_SHORTEST; form++) {
        text.size = 0;
        json_copy_text(value, (enum json_form)form, argument->setting.arena, &text);
        done = setting_json(&argument->setting, field, buffer_slice(&text));
    }
    buffer_free(&text);
    return done || argument_refuse_complaint(argument, field);
}

/* What a value of the wrong type is told. */
static bool refuse_type(struct argument *argument, const struct field *field)
{
    static const char *const wanted[] = {
        [FIELD_UINT] = FIELD_UINT_WANTED,
        [FIELD_DURATION] = FIELD_DURATION_WANTED,
        [FIELD_TIME] = FIELD_TIME_WANTED,
        [FIELD_LEASE] = "must be a lease ID as a string, such as \"L32c00\"",
        [FIELD_REMAINING] = "is read-only",
        [FIELD_CHOICE] = "must be a string",
        [FIELD_BOOL] = FIELD_BOOL_WANTED,
        [FIELD_TEXT] = "must be a string",
        [FIELD_NAME] = "must be a string",
        [FIELD_CRON] = "must be a cron expression as a string",
        [FIELD_ZONE] = "must be a time zone as a string",
        [FIELD_JSON] = "must be a JSON value",
        [FIELD_BYTES] = "must be a string, or {\"base64\":\"...\"}",
        [FIELD_TEXTS] = "must be an array of strings",
        [FIELD_LEASES] = "must be an array of lease IDs",
        [FIELD_LIST] = "must be an array of objects",
        [FIELD_OPERATIONS] = "must be an array of operations: [{\"op\":\"lock.release\",...}]",
        [FIELD_RESULTS] = "is read-only",
        [FIELD_RECORD] = "must be an object",
    };
    if (field->flags & FIELD_FRACTION)
        return argument_refuse(argument, slice_text(field->name), "must be a number");
    bool is_signed = field->flags & FIELD_SIGNED;
    return argument_refuse(argument, slice_text(field->name),
                           is_signed ? FIELD_SIGNED_WANTED : wanted[field->type]);
}

static bool set_value(struct argument *argument, const struct field *field, struct slice value);

/* `number`: of the item, from 1; 0: it is no list. */
static bool set_object(struct argument *argument, const struct field *field, struct slice value,
                       size_t number)
{
    void *data = setting_record(&argument->setting, field);
    if (!data) return argument_refuse_complaint(argument, field);
    struct argument nested = {
        .setting = {.record = field->record, .data = data, .arena = argument->setting.arena},
        .outer = argument,
        .record = field,
        .item = number,
        .depth = argument->depth,
        .problem = argument->problem,
    };
    if (value.data[0] != OBJECT) return refuse_type(argument, field);
    return body_parse_fields(&nested, value) && argument_done(&nested);
}

/* {"base64":"..."} */
static bool set_base64(struct argument *argument, const struct field *field, struct slice object)
{
    struct arena *arena = argument->setting.arena;
    struct slice inside = json_inside(object), name, value;
    struct buffer bytes = {0};
    bool done = json_next(&inside, &name, &value) && !inside.size &&
                slice_is(json_unquote(name, arena), "base64") && value.data[0] == STRING &&
                base64_decode(json_unquote(value, arena), &bytes);
    if (done)
        done = setting_bytes(&argument->setting, field, buffer_slice(&bytes)) ||
               argument_refuse_complaint(argument, field);
    else
        refuse_type(argument, field);
    buffer_free(&bytes);
    return done;
}

/* The member "op" says what the others are. */
static bool set_operation(struct argument *argument, const struct field *field, struct slice value,
                          size_t number)
{
    if (value.data[0] != OBJECT) return refuse_type(argument, field);
    struct arena *arena = argument->setting.arena;
    struct slice name = json_member(value, "op", arena);
    struct argument unnamed = {.setting.arena = arena,
                               .outer = argument,
                               .record = field,
                               .item = number,
                               .problem = argument->problem};
    if (!name.size || name.data[0] != STRING)
        return argument_refuse(&unnamed, SLICE("op"), "must be the name of an operation, such as \"kv.put\"");
    if (argument->depth == OPERATIONS_DEPTH_MAX)
        return argument_refuse(argument, slice_text(field->name),
                               "is nested too deeply; operations can be nested at most 8 levels deep");
    const struct operation *operation;
    void *data = setting_operation(&argument->setting, field, json_unquote(name, arena), &operation);
    if (!data) {
        argument_refuse_complaint(argument, field);
        bool wrong_name = !operation || !operation_in_txn(operation);
        if (wrong_name) argument->problem->field = argument_path(&unnamed, SLICE("op"));
        return false;
    }
    struct argument nested = {
        .setting = {.record = operation->args, .data = data, .arena = arena},
        .outer = argument,
        .record = field,
        .item = number,
        .depth = argument->depth + 1,
        .skipped = "op",
        .shown = operation->shown,
        .problem = argument->problem,
    };
    if (!body_parse_fields(&nested, value) || !argument_done(&nested)) return false;
    empty_put_check(operation, &nested, value);
    return true;
}

/* A text, or a number where a text is wanted: "id":7 is "7". False: it is neither. */
static bool take_text(const struct argument *argument, struct slice value, struct slice *text)
{
    bool string = value.data[0] == STRING;
    *text = string ? json_unquote(value, argument->setting.arena) : value;
    return string || value.data[0] == '-' || (value.data[0] >= '0' && value.data[0] <= '9');
}

static bool set_item(struct argument *argument, const struct field *field, struct slice item, size_t number)
{
    struct slice text;
    if (!decoded_size_admits_item(argument)) return false;
    if (field->type == FIELD_LIST) return set_object(argument, field, item, number + 1);
    if (field->type == FIELD_OPERATIONS) return set_operation(argument, field, item, number + 1);
    if (!take_text(argument, item, &text) && !(field->flags & FIELD_EACH))
        return refuse_type(argument, field);
    return setting_item(&argument->setting, field, text) || argument_refuse_complaint(argument, field);
}

/* What is wrong with an item may be the least of it: of whom it speaks is read in any case. */
static bool set_required(struct argument *argument, const struct record *record, void *data,
                         struct slice item)
{
    struct problem unheard = {0};
    struct arena *arena = argument->setting.arena;
    struct argument required = {.setting = {.record = record, .data = data, .arena = arena},
                                .problem = &unheard};
    bool done = item.data[0] == OBJECT;
    for (size_t i = 0; item.data[0] == OBJECT && i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (!(field->flags & FIELD_REQUIRED)) continue;
        struct slice value = json_member(item, field->name, arena);
        done &= value.size && set_value(&required, field, value);
    }
    return done;
}

/* FIELD_EACH: what is wrong with an item is told in its place; when none says of whom it speaks, all are
 * refused. */
static bool set_each(struct argument *argument, const struct field *field, struct slice value)
{
    const struct problem before = *argument->problem;
    struct problem first = before;
    const char *items = (const char *)argument->setting.data + field->offset;
    size_t refused = 0, unnamed = 0, count = 0;
    struct slice inside = json_inside(value), item;
    for (; json_next(&inside, NULL, &item); count++) {
        if (set_item(argument, field, item, count)) continue;
        struct list list;
        memcpy(&list, items, sizeof list);
        if (list.count == count) return false; /* there are too many */
        char *data = (char *)list.items + count * field->record->size;
        memcpy(data, &argument->problem->detail, sizeof(struct slice));
        if (!refused++) first = *argument->problem;
        *argument->problem = before;
        unnamed += !set_required(argument, field->record, data, item);
    }
    if (refused && unnamed == count) *argument->problem = first;
    return !refused || unnamed < count;
}

static bool has_lease(const struct argument *argument, const struct field *field)
{
    struct list leases = list_at(field, argument->setting.data);
    for (size_t i = 0; i < leases.count; i++)
        if (((const uint64_t *)leases.items)[i]) return true;
    return false;
}

static bool set_array(struct argument *argument, const struct field *field, struct slice value)
{
    if (value.data[0] != ARRAY) return refuse_type(argument, field);
    struct slice inside = json_inside(value), item;
    if (!inside.size && (field->flags & FIELD_REQUIRED))
        return argument_refuse(argument, slice_text(field->name), "must have at least 1 item");
    /* An empty list is not an omitted one. */
    if (!inside.size) argument->setting.given |= (uint64_t)1 << (field - argument->setting.record->fields);
    if (field->type == FIELD_LIST && (field->flags & FIELD_EACH)) return set_each(argument, field, value);
    for (size_t i = 0; json_next(&inside, NULL, &item); i++)
        if (!set_item(argument, field, item, i)) return false;
    return !(field->flags & FIELD_EACH) || has_lease(argument, field) || refuse_type(argument, field);
}

static bool takes_number(const struct field *field)
{
    return field->type == FIELD_UINT || field->type == FIELD_DURATION || field->type == FIELD_TIME ||
           field->type == FIELD_BOOL || field->type == FIELD_CHOICE || field->type == FIELD_TEXT ||
           field->type == FIELD_NAME || field->type == FIELD_BYTES;
}

/* What a query says in the same words. */
static bool set_scalar(struct argument *argument, const struct field *field, struct slice value)
{
    struct slice text;
    bool truth = value.data[0] == 't' || value.data[0] == 'f';
    bool right = take_text(argument, value, &text)
                     ? value.data[0] == STRING || takes_number(field)
                     : truth && (field->type == FIELD_BOOL || field->type == FIELD_CHOICE);
    return right ? argument_text(argument, field, text) : refuse_type(argument, field);
}

static bool set_value(struct argument *argument, const struct field *field, struct slice value)
{
    if (field->type == FIELD_JSON) return set_json(argument, field, value);
    if (field->type == FIELD_BYTES && value.data[0] == OBJECT) return set_base64(argument, field, value);
    if (field->type == FIELD_TEXTS || field->type == FIELD_LEASES || field->type == FIELD_LIST ||
        field->type == FIELD_OPERATIONS)
        return set_array(argument, field, value);
    if (field->type == FIELD_RECORD) return set_object(argument, field, value, 0);
    return set_scalar(argument, field, value);
}

bool body_parse_value(struct slice value, struct argument *argument, const struct field *field)
{
    if (is_null(value))
        return setting_null(&argument->setting, field) || argument_refuse_complaint(argument, field);
    return set_value(argument, field, value);
}

/* --- what GET has shown --- */

static const struct field *shown_as(const struct record *record, struct slice name)
{
    for (size_t i = 0; i < record->field_count; i++)
        if (record->fields[i].shown && slice_is(name, record->fields[i].shown)) return &record->fields[i];
    return NULL;
}

/* The object's name, which stands in the path too. */
static bool repeats(const struct argument *argument, const struct field *field, struct slice value)
{
    const struct record *record = argument->setting.record;
    if (!field || value.data[0] != STRING || !(argument->setting.given >> (field - record->fields) & 1) ||
        (field->type != FIELD_NAME && field->type != FIELD_BYTES))
        return false;
    struct slice text = slice_at(field, argument->setting.data);
    return slice_equal(text, json_unquote(value, argument->setting.arena));
}

static bool can_show(const struct field *shown, struct slice value)
{
    uint8_t begin = value.data[0];
    bool number =
        shown->type == FIELD_UINT || shown->type == FIELD_DURATION || shown->type == FIELD_REMAINING;
    if (is_null(value)) return true;
    return number                      ? begin >= '0' && begin <= '9'
           : shown->type == FIELD_BOOL ? begin == 't' || begin == 'f'
                                       : begin == STRING;
}

/* It has the `revision` that GET shows; or all of it, where GET shows none. */
static bool is_from_there(const struct argument *argument, struct slice object)
{
    const struct record *shown = argument->shown;
    struct arena *arena = argument->setting.arena;
    if (record_field(shown, SLICE("revision"))) return json_member(object, "revision", arena).size;
    for (size_t i = 0; i < shown->field_count; i++)
        if (!(shown->fields[i].flags & FIELD_HIDDEN) &&
            !json_member(object, shown->fields[i].name, arena).size)
            return false;
    return true;
}

/* GET tells that of the object; it is no setting, though one may be called so (a group's `suspect`): where
 * settings stand apart, in `config`, only what the table names beside them is one. */
static bool only_tells(const struct argument *argument, struct slice object, struct slice name,
                       struct slice value)
{
    const struct record *record = argument->setting.record;
    const struct field *shown = record_field(argument->shown, name), *field = record_field(record, name);
    bool answer = slice_is(name, "warning"); /* the answer to a PUT has it beside the object */
    if ((!shown && !answer) || !is_from_there(argument, object)) return false;
    if (!field) return true;
    /* In a transaction, no path has named the object. */
    if ((field->flags & FIELD_REQUIRED) && !(argument->setting.given >> (field - record->fields) & 1))
        return false;
    bool apart = record_field(argument->shown, SLICE("config"));
    return apart && shown_as(record, name) != field && can_show(shown, value);
}

static bool set_shown(struct argument *argument, const struct field *field, struct slice value)
{
    uint64_t number;
    if (!argument_field(argument, slice_text(field->name))) return false;
    if (value.data[0] == STRING || !number_from_text(value, &number))
        return body_parse_value(value, argument, field);
    /* a number of milliseconds is meant so */
    return setting_uint(&argument->setting, field, number) || argument_refuse_complaint(argument, field);
}

/* GET shows the defaults of a queue's retain_dead and retain_max also while they are not set. Sending that response back
 * must not set them, because they would then delete tasks. */
static bool is_unset_limit(const struct argument *argument, struct slice object, const struct field *field, struct slice value)
{
    uint64_t number;
    return field && (strcmp(field->name, "retain_dead") == 0 || strcmp(field->name, "retain_max") == 0) &&
           number_from_text(value, &number) && number == field->initial &&
           json_member(object, "retain_dead_ms", argument->setting.arena).size;
}

enum taken { TAKEN_NOT, TAKEN, TAKEN_REFUSED };

/* Settings by the names that they have there, and all that stands beside them. */
static enum taken take_shown(struct argument *argument, struct slice object, struct slice name,
                             struct slice value)
{
    const struct record *record = argument->setting.record;
    const struct field *field = record_field(record, name), *setting = shown_as(record, name);
    const struct field *named = field ? field : setting;
    if (is_unset_limit(argument, object, named, value))
        return setting_null(&argument->setting, named) || argument_refuse_complaint(argument, named) ? TAKEN : TAKEN_REFUSED;
    if (!field && setting) return set_shown(argument, setting, value) ? TAKEN : TAKEN_REFUSED;
    if (!field && slice_is(name, "config") && record_field(argument->shown, name) && value.data[0] == OBJECT)
        return body_parse_fields(argument, value) ? TAKEN : TAKEN_REFUSED;
    if (repeats(argument, field, value)) return TAKEN;
    if (!only_tells(argument, object, name, value)) return TAKEN_NOT;
    if (slice_is(name, "revision") || !record_field(argument->shown, SLICE("revision")))
        argument->sent_back = true;
    return TAKEN;
}

bool body_parse_fields(struct argument *argument, struct slice object)
{
    struct slice inside = json_inside(object), quoted, value;
    while (json_next(&inside, &quoted, &value)) {
        struct slice name = json_unquote(quoted, argument->setting.arena);
        if (argument->skipped && slice_is(name, argument->skipped)) continue;
        if (argument->conditions && conditions_take(argument->conditions, name, value)) continue;
        enum taken taken = argument->shown ? take_shown(argument, object, name, value) : TAKEN_NOT;
        if (taken == TAKEN_REFUSED) return false;
        if (taken == TAKEN) continue;
        const struct field *field = argument_field(argument, name);
        if (!field || !body_parse_value(value, argument, field)) return false;
    }
    return true;
}

/* --- the whole body --- */

/* Editors of Windows put a mark before UTF-8. */
static struct slice without_mark(struct slice body)
{
    return json_trim(utf8_skip_bom(body));
}

bool body_is_array(struct slice body)
{
    body = without_mark(body);
    return body.size && body.data[0] == ARRAY;
}

/* ttl=30s&owner=me: no JSON that has arguments begins with a letter. */
static bool is_form(struct slice body)
{
    uint8_t letter = body.data[0] | 0x20;
    return letter >= 'a' && letter <= 'z' && memchr(body.data, '=', body.size);
}

bool body_check(struct slice body, struct argument *argument)
{
    struct arena *arena = argument->setting.arena;
    struct slice text = without_mark(body);
    struct json_fault fault;
    if (json_check(text, arena, &fault)) return true;
    size_t at = fault.at + (size_t)(text.data - body.data);
    return refuse_json(argument, at, arena_printf(arena, "the body %s, at byte %zu", fault.what, at));
}

bool body_parse(struct slice body, struct argument *argument)
{
    struct slice text = without_mark(body);
    if (!text.size) return true;
    if (is_form(text)) return form_parse(text, argument);
    if (!body_check(body, argument)) return false;
    return text.data[0] == OBJECT ? body_parse_fields(argument, text)
                                  : refuse_json(argument, 0, SLICE("the body must be one JSON object"));
}

bool body_parse_array(struct slice body, struct argument *argument, const struct field *list)
{
    return body_check(body, argument) && argument_field(argument, slice_text(list->name)) &&
           set_array(argument, list, without_mark(body));
}
