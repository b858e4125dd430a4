#include "coordd/cli/table.h"

#include "base/bidi.h"
#include "base/json_read.h"
#include "base/json.h"
#include "base/units.h"

#include <jansson.h>

/* --- cells --- */

json_t *table_value(const json_t *row, const char *path)
{
    while (row && *path) {
        char name[64];
        size_t size = strcspn(path, ".");
        snprintf(name, sizeof name, "%.*s", (int)size, path);
        if (!json_is_array(row))
            row = json_object_get(row, name);
        else
            row = *name >= '0' && *name <= '9' ? json_array_get(row, strtoul(name, NULL, 10)) : NULL;
        path += size + (path[size] == '.');
    }
    return (json_t *)row;
}

void table_add_text(struct buffer *out, const char *text)
{
    for (const uint8_t *c = (const uint8_t *)text; *c; c++) {
        unsigned bidi = bidi_control(slice_of(c, strnlen((const char *)c, BIDI_CONTROL_SIZE)));
        if (bidi) {
            buffer_printf(out, "\\u%04x", bidi);
            c += BIDI_CONTROL_SIZE - 1;
        } else if (*c < 0x20 || *c == 0x7f)
            buffer_printf(out, "\\x%02x", *c);
        else if (*c == 0xc2 && c[1] >= 0x80 && c[1] < 0xa0) /* the C1 controls, U+0080 to U+009F */
            buffer_printf(out, "\\x%02x", *++c);
        else
            buffer_add_byte(out, *c);
    }
}

void table_add_lines(struct buffer *out, const char *text)
{
    struct buffer line = {0};
    size_t size = strlen(text);
    while (size && (text[size - 1] == '\n' || text[size - 1] == '\r')) size--;
    struct slice rest = slice_of(text, size);
    for (bool first = true; rest.size; first = false) {
        struct slice part = slice_take_until(&rest, '\n');
        if (part.size && part.data[part.size - 1] == '\r') part.size--;
        if (!first) buffer_add_text(out, part.size ? "\n  | " : "\n  |");
        line.size = 0;
        for (size_t i = 0; i < part.size; i++)
            buffer_add_slice(&line, part.data[i] == '\t' ? SLICE("    ") : slice_of(part.data + i, 1));
        buffer_add_byte(&line, 0);
        table_add_text(out, (const char *)line.data);
    }
    buffer_free(&line);
}

enum column_kind table_text_kind(struct slice name)
{
    return slice_is(name, "error") ? COLUMN_LINES : COLUMN_TEXT;
}

static void shorten_cell(struct buffer *out, size_t start)
{
    enum { EXCERPT_WIDTH = 40 };
    for (size_t at = start, width = 0; at < out->size; at++) {
        width += (out->data[at] & 0xc0) != 0x80;
        if (width <= EXCERPT_WIDTH) continue;
        out->size = at;
        buffer_add_text(out, "...");
        return;
    }
}

static void add_cell(struct buffer *out, const struct column *column, const json_t *value)
{
    size_t start = out->size;
    if (json_is_string(value) && json_string_length(value))
        (column->kind == COLUMN_LINES ? table_add_lines : table_add_text)(out, json_string_value(value));
    else if (json_is_integer(value) && column->kind == COLUMN_DURATION)
        buffer_add_text(out, units_duration((uint64_t)json_integer_value(value)).text);
    else if (json_is_integer(value) && column->kind == COLUMN_BYTES)
        buffer_add_text(out, units_bytes((uint64_t)json_integer_value(value)).text);
    else if (json_is_boolean(value))
        buffer_add_text(out, json_is_true(value) ? "yes" : "no");
    else if (!value || json_is_null(value) || json_is_string(value))
        buffer_add_text(out, "-");
    else {
        char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
        table_add_text(out, text);
        free(text);
    }
    if (column->kind == COLUMN_EXCERPT) shorten_cell(out, start);
    buffer_add_byte(out, 0);
}

/* --- the table --- */

/* Returns the width of the first line in code points. */
static int width_of(const char *text)
{
    int width = 0;
    for (; *text && *text != '\n'; text++) width += (*text & 0xc0) != 0x80;
    return width;
}

static void write_cell(FILE *out, const char *text, const struct column *column, int width)
{
    int space = width - width_of(text);
    bool last = !column[1].title;
    if (column->kind == COLUMN_NUMBER || column->kind == COLUMN_BYTES)
        fprintf(out, "%*s%s", space, "", text);
    else
        fprintf(out, "%.*s%*s", (int)strcspn(text, "\n"), text, last ? 0 : space, "");
    if (!last) fputs("  ", out);
}

/* `cells` are consecutive NUL-terminated strings. Returns the cells of the next row. */
static const char *write_row(FILE *out, const char *cells, const struct column *columns, const int *widths)
{
    const char *cell = cells;
    for (size_t i = 0; columns[i].title; cell += strlen(cell) + 1, i++)
        write_cell(out, cell, &columns[i], widths[i]);
    for (; cells < cell; cells += strlen(cells) + 1) fputs(cells + strcspn(cells, "\n"), out);
    fputc('\n', out);
    return cell;
}

void table_write(FILE *out, const struct column *columns, const json_t *rows)
{
    table_write_part(out, columns, rows, &(struct table_layout){0});
}

void table_write_part(FILE *out, const struct column *columns, const json_t *rows,
                      struct table_layout *layout)
{
    struct buffer cells = {0}; /* consecutive NUL-terminated strings */
    int *widths = layout->widths;
    size_t count = 0;
    for (; columns[count].title; count++) {
        if (layout->has_heading) continue;
        buffer_add(&cells, columns[count].title, strlen(columns[count].title) + 1);
        widths[count] = width_of(columns[count].title);
    }
    for (size_t row = 0; row < json_array_size(rows); row++)
        for (size_t i = 0; i < count; i++) {
            size_t start = cells.size;
            add_cell(&cells, &columns[i], table_value(json_array_get(rows, row), columns[i].path));
            int width = width_of((const char *)cells.data + start);
            if (width > widths[i]) widths[i] = width;
        }
    const char *cell = (const char *)cells.data;
    for (size_t row = layout->has_heading; row <= json_array_size(rows); row++)
        cell = write_row(out, cell, columns, widths);
    layout->has_heading = true;
    buffer_free(&cells);
}

/* --- one object --- */

static bool is_list(const json_t *value)
{
    return json_is_object(json_array_get(value, 0));
}

static bool is_empty(const json_t *value)
{
    return json_is_null(value) || (json_is_string(value) && !json_string_length(value)) ||
           (json_is_array(value) && !json_array_size(value));
}

/* Appends two cells for each field, its name and its value. Returns the width of the widest name. */
static int add_fields(struct buffer *cells, const char *prefix, json_t *object)
{
    const char *name;
    json_t *value;
    int widest = 0;
    json_object_foreach(object, name, value)
    {
        struct buffer path = {0};
        int width = 0;
        buffer_add_text(&path, prefix);
        table_add_text(&path, name);
        buffer_add_byte(&path, 0);
        if (json_is_object(value)) {
            path.data[path.size - 1] = '.';
            buffer_add_byte(&path, 0);
            width = add_fields(cells, (const char *)path.data, value);
        } else if (!is_empty(value) && (*prefix || !is_list(value))) {
            width = width_of((const char *)path.data);
            buffer_add_slice(cells, buffer_slice(&path));
            add_cell(cells, &(struct column){.kind = table_text_kind(slice_text(name))}, value);
        }
        if (width > widest) widest = width;
        buffer_free(&path);
    }
    return widest;
}

void table_write_object(FILE *out, const json_t *object,
                        const struct column *(*columns)(void *context, const char *list), void *context)
{
    struct buffer cells = {0};
    const char *name;
    json_t *value;
    int width = add_fields(&cells, "", (json_t *)object);
    const char *cell = cells.size ? (const char *)cells.data : "";
    for (const char *end = cell + cells.size; cell < end;) {
        fprintf(out, "%s%*s  ", cell, width - width_of(cell), "");
        cell += strlen(cell) + 1;
        fprintf(out, "%s\n", cell);
        cell += strlen(cell) + 1;
    }
    json_object_foreach((json_t *)object, name, value)
    {
        const struct column *shown = is_list(value) ? columns(context, name) : NULL;
        if (!is_list(value)) continue;
        if (cells.size) fprintf(out, "\n%s:\n", name);
        if (shown)
            table_write(out, shown, value);
        else
            table_write_json(out, value);
    }
    buffer_free(&cells);
}

void table_print_json(FILE *out, const json_t *value)
{
    struct buffer escaped = {0};
    char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
    if (!text) return;
    json_escape_controls(slice_text(text), &escaped);
    fwrite(escaped.data, 1, escaped.size, out);
    buffer_free(&escaped);
    free(text);
}

void table_write_json_text(FILE *out, struct slice text)
{
    struct arena arena = {0};
    struct buffer line = {0}, escaped = {0};
    json_copy_text(text, JSON_ONE_LINE, &arena, &line);
    json_escape_controls(buffer_slice(&line), &escaped);
    fprintf(out, "%.*s\n", SLICE_ARGS(buffer_slice(&escaped)));
    buffer_free(&escaped);
    buffer_free(&line);
    arena_free(&arena);
}

void table_write_value(FILE *out, const json_t *value)
{
    if (json_is_string(value))
        fwrite(json_string_value(value), 1, json_string_length(value), out);
    else if (value && !json_is_null(value))
        table_print_json(out, value);
    fputc('\n', out);
}

void table_write_json(FILE *out, const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        table_print_json(out, json_array_get(rows, i));
        fputc('\n', out);
    }
}
