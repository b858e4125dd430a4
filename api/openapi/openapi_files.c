#include "api/openapi/openapi_files.h"

#include "api/embedded.h"
#include "base/check.h"
#include "base/json_read.h"

#include <stdlib.h>

extern const struct embedded_file openapi_files[];
enum { FILE_BASE, FILE_EXAMPLES }; /* in the order of CMakeLists.txt */

static struct slice file_text(size_t number)
{
    return json_trim(slice_of(openapi_files[number].bytes, openapi_files[number].size));
}

/* The names in these files contain no escapes. */
static bool is_named(struct slice quoted, const char *name)
{
    return slice_is(slice_of(quoted.data + 1, quoted.size - 2), name);
}

static struct slice field_of(struct slice object, const char *wanted)
{
    struct slice inside = object.size ? json_inside(object) : object, name, value;
    while (inside.size && json_next(&inside, &name, &value))
        if (is_named(name, wanted)) return value;
    return (struct slice){0};
}

/* Appends JSON text without its white space. `brackets` is 1 to omit the outer brackets, and otherwise 0. */
static void add_compact(struct json *json, struct slice value, size_t brackets)
{
    struct arena arena = {0};
    struct buffer text = {0};
    json_copy_text(value, JSON_ONE_LINE, &arena, &text);
    json_raw(json, slice_of(text.data + brackets, text.size - 2 * brackets));
    buffer_free(&text);
    arena_free(&arena);
}

void base_fields(struct json *json, const char *section)
{
    struct slice object = field_of(file_text(FILE_BASE), section);
    CHECK(object.size);
    add_compact(json, object, 1);
}

const struct example *examples_read(struct arena *arena)
{
    struct slice all = json_inside(file_text(FILE_EXAMPLES)), rest = all, name, value;
    size_t count = 0;
    while (json_next(&rest, &name, &value)) count++;
    struct example *examples = arena_alloc(arena, (count + 1) * sizeof *examples);
    for (struct example *example = examples; json_next(&all, &name, &value); example++) {
        struct slice status = field_of(value, "status");
        CHECK(status.size);
        *example =
            (struct example){name, field_of(value, "parameters"), field_of(value, "request"),
                             field_of(value, "response"), (int)strtol((const char *)status.data, NULL, 10)};
    }
    return examples;
}

const struct example *example_of(const struct example *examples, const char *operation)
{
    while (examples->operation.size && !is_named(examples->operation, operation)) examples++;
    return examples;
}

struct slice example_parameter(const struct example *example, const char *name)
{
    return field_of(example->parameters, name);
}

void example_field(struct json *json, struct slice value)
{
    if (!value.size) return;
    json_key(json, "example");
    add_compact(json, value, 0);
}
