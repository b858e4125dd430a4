#include "coordd/cli/commands/describe.h"

#include "base/units.h"

#include <ctype.h>

/* --- the list of operations --- */

void describe_names(const struct operation *operation, struct buffer *out)
{
    struct slice path = slice_text(operation->path);
    while (slice_take_until(&path, '{'), path.size) {
        struct slice part = slice_take_until(&path, '}');
        if (out->size) buffer_add_byte(out, ' ');
        for (size_t i = 0; i < part.size && part.data[i] != '.'; i++)
            buffer_add_byte(out, (uint8_t)toupper(part.data[i]));
    }
}

static bool same_primitive(const char *name, const char *like)
{
    size_t size = strcspn(like, ".");
    return strncmp(name, like, size) == 0 && (!size || !name[size] || name[size] == '.');
}

void describe_all(FILE *out, const char *like)
{
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            struct buffer names = {0};
            char call[64];
            if (!operation->path || !same_primitive(operation->name, like)) continue;
            describe_names(operation, &names);
            snprintf(call, sizeof call, "%s %.*s", operation->name, SLICE_ARGS(buffer_slice(&names)));
            fprintf(out, "  %-34s %s\n", call, operation->about ? operation->about : "");
            buffer_free(&names);
        }
}

/* --- help for one operation --- */

/* The syntax that the help shows for an argument of each type. */
static const char *const forms[] = {
    [FIELD_UINT] = "=N",
    [FIELD_DURATION] = "=DURATION",
    [FIELD_TIME] = "=TIME",
    [FIELD_LEASE] = "=LEASE",
    [FIELD_BOOL] = "=true|false",
    [FIELD_TEXT] = "=TEXT",
    [FIELD_NAME] = "=TEXT",
    [FIELD_CRON] = "=PATTERN",
    [FIELD_ZONE] = "=ZONE",
    [FIELD_JSON] = ":=JSON",
    [FIELD_BYTES] = "=TEXT",
    [FIELD_TEXTS] = "=TEXT,...",
    [FIELD_LEASES] = "=LEASE,...",
    [FIELD_LIST] = ":=[{...},...]",
    [FIELD_OPERATIONS] = ":=[{\"op\":...},...]",
};

static void add_choices(struct buffer *out, const struct field *field)
{
    for (size_t i = 0; field->choices[i]; i++) buffer_printf(out, "%c%s", i ? '|' : '=', field->choices[i]);
}

static void add_value(struct buffer *out, const struct field *field, uint64_t value)
{
    if (field->type == FIELD_DURATION)
        buffer_add_text(out, units_duration(value).text);
    else if (field->type == FIELD_CHOICE)
        buffer_add_text(out, field->choices[value - 1]);
    else if (field->type == FIELD_BOOL)
        buffer_add_text(out, value ? "true" : "false");
    else if (field->flags & FIELD_SIGNED)
        buffer_printf(out, "%lld", (long long)value);
    else
        buffer_add_decimal(out, value);
}

/* Appends the range and the default of an argument, such as "(1s to 1d; default: 30s)". */
static void add_limits(struct buffer *out, const struct record *record, const struct field *field)
{
    bool number = field->type == FIELD_UINT || field->type == FIELD_DURATION;
    bool text = field->type == FIELD_TEXT || field->type == FIELD_NAME || field->type == FIELD_JSON ||
                field->type == FIELD_BYTES;
    struct buffer limits = {0};
    if (number && field->max) {
        add_value(&limits, field, field->min);
        buffer_add_text(&limits, " to ");
        add_value(&limits, field, field->max);
    } else if (number && field->min) {
        buffer_add_text(&limits, "at least ");
        add_value(&limits, field, field->min);
    } else if (field->max) {
        buffer_printf(&limits, "at most %llu%s", (unsigned long long)field->max,
                      text                         ? " bytes"
                      : field->type >= FIELD_TEXTS ? " items"
                                                   : "");
    }
    bool unbounded = (field->flags & FIELD_SIGNED) && (field->initial == (uint64_t)FIELD_SIGNED_MIN ||
                                                       field->initial == (uint64_t)FIELD_SIGNED_MAX);
    if (field->initial && !unbounded && !record_changes(record)) {
        buffer_add_text(&limits, limits.size ? "; default: " : "default: ");
        add_value(&limits, field, field->initial);
    }
    if (record_requires(record, field)) buffer_printf(&limits, "%srequired", limits.size ? "; " : "");
    if (limits.size) buffer_printf(out, " (%.*s)", SLICE_ARGS(buffer_slice(&limits)));
    buffer_free(&limits);
}

static void add_fields(struct buffer *out, const struct record *record)
{
    const char *separator = "";
    for (size_t i = 0; i < record->field_count; i++) {
        if (record->fields[i].flags & FIELD_HIDDEN) continue;
        buffer_printf(out, "%s%s", separator, record->fields[i].name);
        separator = ", ";
    }
}

static void add_row(struct buffer *out, const char *argument, const char *about)
{
    buffer_printf(out, "\n%s\t%s", argument, about ? about : "");
}

static bool is_path_parameter(const struct operation *operation, const struct field *field)
{
    struct slice path = slice_text(operation->path);
    while (slice_take_until(&path, '{'), path.size) {
        struct slice part = slice_take_until(&path, '}');
        if (slice_is(slice_take_until(&part, '.'), field->name)) return true;
    }
    return false;
}

/* Appends one help line per argument. `prefix` is "" at the top level, or the path of a nested record,
 * such as "claim.". */
static void add_arguments(struct buffer *out, const struct operation *operation, const struct record *record,
                          const char *prefix)
{
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        struct buffer argument = {0};
        if ((field->flags & FIELD_HIDDEN) || (!*prefix && is_path_parameter(operation, field))) continue;
        buffer_printf(&argument, "%s%s", prefix, field->name);
        if (field->type == FIELD_RECORD) {
            buffer_add(&argument, ".", 2);
            add_arguments(out, operation, field->record, (const char *)argument.data);
        } else {
            if (field->type == FIELD_CHOICE)
                add_choices(&argument, field);
            else
                buffer_add_text(&argument, forms[field->type]);
            buffer_add_byte(&argument, 0);
            add_row(out, (const char *)argument.data, field->about);
            if (field->type == FIELD_LIST) {
                buffer_add_text(out, " Fields of each item: ");
                add_fields(out, field->record);
                buffer_add_byte(out, '.');
            }
            add_limits(out, record, field);
        }
        buffer_free(&argument);
    }
}

void describe_operation(const struct operation *operation, struct buffer *out)
{
    const struct record *args = operation->args;
    bool query = operation->kind == OPERATION_QUERY;
    if (operation->about) buffer_add_text(out, operation->about);
    if (operation->description) buffer_printf(out, "\n\n%s", operation->description);
    size_t without_heading = out->size;
    buffer_add_text(out, "\n\nArguments:");
    size_t with_heading = out->size;
    add_arguments(out, operation, args, "");
    if (query && operation->object && !record_field(args, SLICE("since"))) {
        add_row(out, "since=REVISION", "Respond only if the object has changed after this revision.");
        add_row(out, "since_time=TIME", "Like `since`, but with a time.");
    }
    if (query && operation->object && !record_field(args, SLICE("wait")))
        add_row(out, "wait=DURATION",
                operation->settled
                    ? "How long to wait for a change after `since`, or without `since`, for the final state."
                    : "How long to wait for a change after `since`.");
    if (query)
        add_row(out, "consistency=stale",
                "Read the node's local state, which works without a leader but may be outdated.");
    if (out->size == with_heading) out->size = without_heading;
    if (!operation->result) return;
    buffer_add_text(out, "\n\nResponse fields: ");
    add_fields(out, operation->result);
    buffer_add_byte(out, '.');
}

/* --- lists --- */

const char *describe_page(const struct operation *operation)
{
    const struct field *items = operation_page_field(operation, 0);
    return items && items->type == FIELD_LIST ? items->name : NULL;
}

static bool add_column(struct list_columns *list_columns, size_t at, const struct record *record,
                       struct slice path)
{
    if (at == LIST_COLUMNS_MAX) return false;
    char *title = list_columns->titles[at];
    struct slice name = path;
    for (struct slice rest = path; rest.size;) name = slice_take_until(&rest, '.');
    bool is_duration = name.size > 3 && memcmp(name.data + name.size - 3, "_ms", 3) == 0;
    const struct field *field = record_field(record, path);
    snprintf(list_columns->paths[at], sizeof *list_columns->paths, "%.*s", SLICE_ARGS(path));
    snprintf(title, sizeof *list_columns->titles, "%.*s", (int)(name.size - (is_duration ? 3 : 0)),
             name.data);
    for (char *c = title; *c; c++) *c = *c == '_' ? ' ' : (char)toupper(*c);
    list_columns->columns[at] = (struct column){title, list_columns->paths[at],
                                                is_duration                          ? COLUMN_DURATION
                                                : field && field->type == FIELD_UINT ? COLUMN_NUMBER
                                                                                     : table_text_kind(name)};
    return true;
}

static bool is_cell(const struct field *field)
{
    return !(field->flags & FIELD_HIDDEN) && field->type != FIELD_LIST && field->type != FIELD_RECORD &&
           field->type != FIELD_LEASES;
}

const struct column task_columns[] = {{"TASK", "id", COLUMN_TEXT},
                                      {"STATE", "state", COLUMN_TEXT},
                                      {"GROUP", "group", COLUMN_TEXT},
                                      {"KEY", "key", COLUMN_TEXT},
                                      {"ATTEMPTS", "attempts", COLUMN_NUMBER},
                                      {"WORKER", "worker", COLUMN_TEXT},
                                      {"SINCE", "since", COLUMN_TEXT},
                                      {"PROGRESS", "progress", COLUMN_EXCERPT},
                                      {"PAYLOAD", "payload", COLUMN_EXCERPT},
                                      {"ERROR", "error", COLUMN_LINES},
                                      {0}};

bool describe_lists_tasks(const struct operation *operation)
{
    return strcmp(operation->name, "queue.list_tasks") == 0;
}

/* The columns are the fields of the operation's text/plain format if that format covers this list.
 * Otherwise they are the first fields that fit in a cell. */
bool describe_list(const struct operation *operation, const char *list, struct list_columns *list_columns)
{
    const struct field *field = operation->result ? record_field(operation->result, slice_text(list)) : NULL;
    size_t count = 0;
    *list_columns = (struct list_columns){0};
    if (!field || field->type != FIELD_LIST) return false;
    struct slice plain = slice_text(operation->plain ? operation->plain : "");
    if (!slice_is(slice_take_until(&plain, ':'), list)) plain.size = 0;
    while (plain.size) {
        struct slice path = slice_take_until(&plain, ' ');
        if (path.size) count += add_column(list_columns, count, field->record, path);
    }
    if (count) return true;
    for (size_t i = 0; i < field->record->field_count; i++)
        if (is_cell(&field->record->fields[i]))
            count +=
                add_column(list_columns, count, field->record, slice_text(field->record->fields[i].name));
    return true;
}
