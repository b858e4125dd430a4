/* Shortens results, so that they fit into a model's context. A field is either complete or null, because a
 * model could otherwise write the beginning of a value back as if it were the whole. */
#include "api/mcp/tool.h"

#include "base/crc32c.h"
#include "base/json_read.h"

enum {
    SMALL_FIELD_BYTES = 100, /* Omitting a smaller field would save nothing. */
    OMITTED_NOTE_BYTES = 64, /* the null and the entry in `omitted`, without the field's name */
    PART_HEAD_BYTES = 400,   /* the fields around `part` */
    NAME_MARGIN_BYTES = 250, /* the small fields around a key or a cursor */
    PART_BYTES_MIN = 16,     /* A part must have space for any one character. */
    PAGE_ITEMS_MIN = 5,      /* Items lose their large fields so that a page has space for this many. */
};

struct member {
    struct slice name, value; /* `name` has its quotes. */
    bool omitted;
};

struct members {
    struct member *items;
    size_t count;
};

static struct slice finish(struct buffer *buffer, struct arena *arena)
{
    struct slice text = arena_copy(arena, buffer_slice(buffer));
    buffer_free(buffer);
    return text;
}

static size_t escaped_size(uint8_t byte)
{
    bool short_escape = byte == '"' || byte == '\\' || byte == '\n' || byte == '\r' || byte == '\t';
    return short_escape ? 2 : byte < ' ' || byte == 0x7f ? 6 : 1;
}

/* Returns the bytes that JSON text takes in a result. Some hosts give the model both of its copies. */
static size_t cost_of(struct slice text)
{
    size_t cost = text.size;
    for (size_t i = 0; i < text.size; i++) cost += escaped_size(text.data[i]);
    return cost;
}

/* --- objects --- */

static struct members members_of(struct slice object, struct arena *arena)
{
    struct members members = {0};
    struct slice inside = json_inside(object), name, value;
    while (json_next(&inside, &name, &value)) {
        if (members.count % 64 == 0) {
            struct member *more = arena_alloc(arena, (members.count + 64) * sizeof *more);
            if (members.count) memcpy(more, members.items, members.count * sizeof *more);
            members.items = more;
        }
        members.items[members.count++] = (struct member){name, value, false};
    }
    return members;
}

static void write_name(struct json *json, struct slice name)
{
    json_raw(json, name);
    buffer_add_byte(json->out, ':');
    json->comma = false;
}

static void write_members(struct members members, struct json *json)
{
    bool omits = false;
    for (size_t i = 0; i < members.count; i++) {
        write_name(json, members.items[i].name);
        json_raw(json, members.items[i].omitted ? SLICE("null") : members.items[i].value);
        omits |= members.items[i].omitted;
    }
    if (!omits) return;
    json_key(json, "omitted");
    json_open(json, '{');
    for (size_t i = 0; i < members.count; i++) {
        if (!members.items[i].omitted) continue;
        write_name(json, members.items[i].name);
        json_uint(json, members.items[i].value.size);
    }
    json_close(json, '}');
}

static struct slice object_of(struct members members, struct arena *arena)
{
    struct buffer out = {0};
    struct json json = {&out, false};
    json_open(&json, '{');
    write_members(members, &json);
    json_close(&json, '}');
    return finish(&out, arena);
}

static void replace(struct members members, const char *name, struct slice value, struct arena *arena)
{
    for (size_t i = 0; i < members.count; i++)
        if (slice_is(json_unquote(members.items[i].name, arena), name)) members.items[i].value = value;
}

/* Returns the largest field that was omitted, or NULL. A leading string is the object's name, and stays. */
static const struct member *omit_largest(struct members members, size_t size, size_t bytes)
{
    const struct member *first = NULL;
    while (size > bytes) {
        struct member *largest = NULL;
        for (size_t i = 0; i < members.count; i++) {
            struct member *each = &members.items[i];
            bool is_name = i == 0 && (each->value.data[0] == '"' || slice_is(each->name, "\"key\""));
            bool stays = is_name || each->value.size < SMALL_FIELD_BYTES;
            if (!stays && !each->omitted && (!largest || each->value.size > largest->value.size))
                largest = each;
        }
        if (!largest) break;
        largest->omitted = true;
        size = size - cost_of(largest->value) + cost_of(largest->name) + OMITTED_NOTE_BYTES;
        if (!first) first = largest;
    }
    return first;
}

struct fitted tool_fit_object(struct slice object, size_t bytes, struct arena *arena)
{
    size_t cost = cost_of(object);
    if (cost <= bytes) return (struct fitted){.document = object};
    struct members members = members_of(object, arena);
    bool omits = omit_largest(members, cost, bytes) != NULL;
    return (struct fitted){.document = object_of(members, arena), .omits = omits};
}

/* --- lists --- */

struct page {
    struct slice array; /* the items that fit, as a JSON array */
    struct slice last;  /* the value of the first field of the last item, which is its name */
    size_t count;
    bool more, omits;
};

static size_t count_items(struct slice inside)
{
    struct slice item;
    size_t count = 0;
    while (json_next(&inside, NULL, &item)) count++;
    return count;
}

/* Takes at least one item, and leaves space for the name of the last one. */
static struct page take_items(struct slice inside, size_t item_bytes, size_t bytes, struct arena *arena)
{
    struct page page = {0};
    struct buffer out = {0};
    struct json json = {&out, false};
    struct slice item;
    size_t used = 0;
    json_open(&json, '[');
    while (json_next(&inside, NULL, &item)) {
        struct fitted fitted = tool_fit_object(item, item_bytes, arena);
        struct slice fields = json_inside(item), name, value = {0};
        json_next(&fields, &name, &value);
        used += cost_of(fitted.document) + cost_of(SLICE(","));
        page.more = page.count && used + cost_of(value) > bytes;
        if (page.more) break;
        json_raw(&json, fitted.document);
        page.omits |= fitted.omits;
        page.last = value;
        page.count++;
    }
    json_close(&json, ']');
    page.array = finish(&out, arena);
    return page;
}

/* The cursor of every list that a tool offers is the name of the last item. */
static struct fitted fit_list(const struct field *items, struct slice document, size_t bytes,
                              struct arena *arena)
{
    struct members members = members_of(document, arena);
    struct member *list = members.items, *end = members.items + members.count;
    while (list < end && !slice_is(json_unquote(list->name, arena), items->name)) list++;
    size_t count = list < end && list->value.data[0] == '[' ? count_items(json_inside(list->value)) : 0;
    size_t rest = count ? cost_of(document) - cost_of(list->value) : bytes;
    if (rest >= bytes) return tool_fit_object(document, bytes, arena);
    bytes -= rest;
    struct page page = take_items(json_inside(list->value),
                                  bytes / (count < PAGE_ITEMS_MIN ? count : PAGE_ITEMS_MIN), bytes, arena);
    list->value = page.array;
    if (page.more) {
        replace(members, "cursor", page.last, arena);
        replace(members, "more", SLICE("true"), arena);
        replace(members, "count", arena_printf(arena, "%zu", page.count), arena);
    }
    return (struct fitted){.document = object_of(members, arena), .omits = page.omits};
}

/* --- parts of one field --- */

static bool take_number(struct slice *cursor, uint64_t *number)
{
    struct slice digits = slice_take_until(cursor, ':');
    *number = 0;
    for (size_t i = 0; i < digits.size; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9') return false;
        *number = *number * 10 + (uint64_t)(digits.data[i] - '0');
    }
    return digits.size <= 10;
}

/* A cursor is FIELD, or FIELD:OFFSET:CHECKSUM. */
bool tool_parse_cursor(const struct operation *operation, struct slice cursor, struct tool_options *options)
{
    options->field = record_field(operation->result, slice_take_until(&cursor, ':'));
    return options->field && take_number(&cursor, &options->offset) &&
           take_number(&cursor, &options->checksum) && !cursor.size;
}

static bool continues_character(struct slice text, size_t at)
{
    return at < text.size && (text.data[at] & 0xc0) == 0x80;
}

/* Returns the size of the longest prefix of whole characters whose JSON string costs at most `bytes`. */
static size_t prefix_size(struct slice text, size_t bytes)
{
    size_t size = 0;
    for (size_t used = 0; size < text.size; size++) {
        uint8_t byte = text.data[size];
        size_t escaped = escaped_size(byte);
        /* The second copy escapes the backslash of an escape again, and also an escaped quote or backslash. */
        used += 2 * escaped + (escaped > 1) + (byte == '"' || byte == '\\');
        if (used > bytes) break;
    }
    while (continues_character(text, size)) size--;
    return size;
}

static void write_cursor(const struct field *field, bool more, uint64_t offset, uint32_t checksum,
                         struct arena *arena, struct json *json)
{
    json_key(json, "cursor");
    if (more)
        json_text(json, arena_printf(arena, "%s:%llu:%u", field->name, (unsigned long long)offset, checksum));
    else
        json_write_null(json);
}

/* A list has no checksum, because the remaining times in its items change with every call. */
static void write_items(const struct tool_options *from, struct slice array, size_t bytes,
                        struct arena *arena, struct json *json)
{
    struct slice inside = json_inside(array), item;
    for (uint64_t i = 0; i < from->offset && json_next(&inside, NULL, &item); i++) continue;
    struct page page = take_items(inside, bytes, bytes, arena);
    json_raw(json, page.array);
    write_cursor(from->field, page.more, from->offset + page.count, 0, arena, json);
}

/* Returns false if the value has changed since the previous part. */
static bool write_part(const struct tool_options *from, struct slice value, size_t bytes, struct arena *arena,
                       struct json *json)
{
    if (!value.size) value = SLICE("null");
    json_string_field(json, "field", from->field->name);
    json_key(json, "part");
    if (from->field->type == FIELD_LIST && value.data[0] == '[') {
        write_items(from, value, bytes, arena, json);
        return true;
    }
    if (from->field->type != FIELD_JSON && value.data[0] == '"') value = json_unquote(value, arena);
    uint32_t checksum = crc32c(0, value.data, value.size);
    if (from->offset &&
        (checksum != from->checksum || from->offset > value.size || continues_character(value, from->offset)))
        return false;
    struct slice rest = slice_skip(value, from->offset);
    size_t size = prefix_size(rest, bytes);
    json_text(json, slice_of(rest.data, size));
    write_cursor(from->field, size < rest.size, from->offset + size, checksum, arena, json);
    return true;
}

/* Without a cursor, the result has the small fields and the first part of the largest one. */
static struct fitted fit_parts(const struct operation *operation, struct tool_options from,
                               struct slice document, size_t bytes, struct arena *arena)
{
    struct fitted fitted = {0};
    struct buffer out = {0};
    struct json json = {&out, false};
    bool current = true;
    json_open(&json, '{');
    if (!from.field) {
        struct members members = members_of(document, arena);
        const struct member *largest = omit_largest(members, cost_of(document), bytes / 2);
        write_members(members, &json);
        if (largest) from.field = record_field(operation->result, json_unquote(largest->name, arena));
        fitted.omits = largest != NULL;
    }
    size_t used = cost_of(buffer_slice(&out)) + PART_HEAD_BYTES;
    fitted.has_part = from.field && used + PART_BYTES_MIN <= bytes;
    if (fitted.has_part)
        current =
            write_part(&from, json_member(document, from.field->name, arena), bytes - used, arena, &json);
    json_close(&json, '}');
    fitted.document = finish(&out, arena);
    return current ? fitted : (struct fitted){0};
}

/* A key or a cursor cannot be shortened. If it would leave no space for anything else, it is not counted. */
static size_t uncounted_bytes(struct slice document, size_t bytes, struct arena *arena)
{
    size_t cost =
        cost_of(json_member(document, "key", arena)) + cost_of(json_member(document, "cursor", arena));
    return cost + NAME_MARGIN_BYTES > bytes ? cost : 0;
}

struct fitted tool_fit(const struct operation *operation, const struct tool_options *options,
                       struct slice document, struct arena *arena)
{
    size_t bytes = options->max_bytes - TOOL_ADVICE_BYTES;
    if (cost_of(document) <= bytes && !options->field) return (struct fitted){.document = document};
    bytes += uncounted_bytes(document, bytes, arena);
    if (tool_reads_parts(operation)) return fit_parts(operation, *options, document, bytes, arena);
    const struct field *items = operation_items(operation);
    if (items && (tool_lists(operation) || (operation->flags & OPERATION_STARTS_WORK)))
        return fit_list(items, document, bytes, arena);
    return tool_fit_object(document, bytes, arena);
}
