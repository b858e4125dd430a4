#include "api/http/plain.h"

#include "base/check.h"
#include "base/json_read.h"
#include "coord/codec/record_field.h"

/* The first field whose records have tokens: holders of a lock, the leader of an election. */
static const struct field *holders_of(const struct record *result)
{
    for (size_t i = 0; i < result->field_count; i++) {
        const struct field *field = &result->fields[i];
        bool records = field->type == FIELD_LIST || field->type == FIELD_RECORD;
        if (records && record_field(field->record, SLICE("token"))) return field;
    }
    return NULL;
}

bool plain_exists(const struct operation *operation)
{
    if (operation->plain || !operation->result) return operation->plain;
    bool is_one_object = record_field(operation->result, SLICE("name"));
    return record_field(operation->result, SLICE("token")) ||
           (is_one_object && holders_of(operation->result));
}

/* --- fields that the table names --- */

/* "leader.token": of a record within. Its last field; *data, when there is any, becomes what that is of. */
static const struct field *find(const struct record *record, struct slice name, const void **data)
{
    const uint8_t *dot = memchr(name.data, '.', name.size);
    if (!dot) return record_field(record, name);
    size_t before = (size_t)(dot - name.data);
    const struct field *within = record_field(record, slice_of(name.data, before));
    CHECK(within && within->type == FIELD_RECORD);
    if (data && *data) memcpy(data, (const char *)*data + within->offset, sizeof *data);
    return find(within->record, slice_skip(name, before + 1), data);
}

static struct slice take_name(struct slice *names)
{
    size_t size = 0;
    while (size < names->size && names->data[size] != ' ' && names->data[size] != '\t') size++;
    struct slice name = slice_of(names->data, size);
    *names = slice_skip(*names, size < names->size ? size + 1 : size);
    return name;
}

static struct slice list_name(const char *plain)
{
    const char *colon = strchr(plain, ':');
    return slice_of(plain, colon ? (size_t)(colon - plain) : 0);
}

static struct slice names_of(const char *plain)
{
    size_t list = list_name(plain).size;
    return slice_skip(slice_text(plain), list ? list + sizeof ": " - 1 : 0);
}

const struct field *plain_list(const struct operation *operation)
{
    if (!operation->plain) return NULL;
    struct slice name = list_name(operation->plain), names = names_of(operation->plain);
    const struct field *list = name.size ? record_field(operation->result, name) : NULL;
    CHECK(!name.size || (list && list->type == FIELD_LIST));
    while (names.size) CHECK(find(list ? list->record : operation->result, take_name(&names), NULL));
    return list;
}

static struct slice bare(struct slice json)
{
    if (slice_is(json, "null") || slice_is(json, "\"\"")) return SLICE("-");
    bool quoted = json.data[0] == '"' && !memchr(json.data, '\\', json.size);
    return quoted ? slice_of(json.data + 1, json.size - 2) : json;
}

static void write_field(const struct field *field, const void *data, struct buffer *out)
{
    const struct record one = {.fields = field, .field_count = 1};
    struct buffer member = {0}, shortest = {0};
    record_json_members(&one, data, &(struct json){&member, false});
    struct slice json = slice_skip(buffer_slice(&member), strlen(field->name) + sizeof "\"\":" - 1);
    if (field->type == FIELD_JSON) json = json_shortest(json, &shortest);
    buffer_add_slice(out, bare(json));
    buffer_free(&member);
    buffer_free(&shortest);
}

static void write_line(const struct record *record, const void *data, struct slice names, struct buffer *out)
{
    while (names.size) {
        const void *of = data;
        const struct field *field = find(record, take_name(&names), &of);
        if (of)
            write_field(field, of, out);
        else
            buffer_add_byte(out, '-');
        buffer_add_byte(out, names.size ? names.data[-1] : '\n'); /* as they are separated there */
    }
}

static void write_named(const struct operation *operation, const void *result, struct buffer *out)
{
    struct slice names = names_of(operation->plain);
    const struct field *field = plain_list(operation);
    if (!field) {
        write_line(operation->result, result, names, out);
        return;
    }
    struct list list = list_at(field, result);
    for (size_t i = 0; i < list.count; i++) write_line(field->record, item_at(field, list, i), names, out);
}

/* --- tokens --- */

static void add_named_text(const struct record *record, const void *data, const char *name,
                           struct buffer *out)
{
    const struct field *field = record_field(record, slice_text(name));
    if (!field || (field->type != FIELD_TEXT && field->type != FIELD_NAME)) return;
    struct slice text = slice_at(field, data);
    buffer_add_byte(out, ' ');
    buffer_add_slice(out, text.size ? text : SLICE("-"));
}

static const void *first_holder(const struct field *field, const void *result)
{
    if (field->type == FIELD_RECORD) return pointer_at(field, result);
    struct list list = list_at(field, result);
    return list.count ? list.items : NULL;
}

static void write_tokens(const struct record *shape, const void *result, struct buffer *out)
{
    const struct field *field = holders_of(shape);
    const void *holder = field ? first_holder(field, result) : NULL;
    if (!field) {
        buffer_add_decimal(out, record_number(shape, result, "token"));
    } else if (holder) {
        buffer_add_decimal(out, record_number(field->record, holder, "token"));
        add_named_text(field->record, holder, "owner", out);
        add_named_text(field->record, holder, "candidate", out);
        const struct field *expires = record_field(field->record, SLICE("expires_in_ms"));
        if (expires) {
            buffer_add_byte(out, ' ');
            write_field(expires, holder, out);
        }
    } else {
        buffer_add_text(out, "free");
    }
    buffer_add_byte(out, '\n');
}

void plain_write(const struct operation *operation, const void *result, struct buffer *out)
{
    if (operation->plain)
        write_named(operation, result, out);
    else
        write_tokens(operation->result, result, out);
}
