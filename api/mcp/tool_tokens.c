/* Removes fencing tokens from results that grant nothing. An agent that saw a holder's token could mistake
 * it for its own, and then renew, release or fence with it. */
#include "api/mcp/tool.h"

#include "base/json_read.h"

static void write_value(const struct record *record, struct slice value, bool hides_revisions,
                        struct arena *arena, struct json *json);

static void write_fields(const struct record *record, struct slice inside, bool hides_revisions,
                         struct arena *arena, struct json *json)
{
    struct slice name, value;
    while (json_next(&inside, &name, &value)) {
        const struct field *field = record_field(record, json_unquote(name, arena));
        json_raw(json, name);
        buffer_add_byte(json->out, ':');
        json->comma = false;
        if (field && (!strcmp(field->name, "token") || (hides_revisions && !strcmp(field->name, "revision"))))
            json_write_null(json);
        else
            write_value(field ? field->record : NULL, value, hides_revisions, arena, json);
    }
}

/* Only values that have a record are searched, so a `token` in a client's payload or metadata stays. */
static void write_value(const struct record *record, struct slice value, bool hides_revisions,
                        struct arena *arena, struct json *json)
{
    if (record && value.data[0] == '{') {
        json_open(json, '{');
        write_fields(record, json_inside(value), hides_revisions, arena, json);
        json_close(json, '}');
    } else if (record && value.data[0] == '[') {
        struct slice inside = json_inside(value), item;
        json_open(json, '[');
        while (json_next(&inside, NULL, &item)) write_value(record, item, hides_revisions, arena, json);
        json_close(json, ']');
    } else {
        json_raw(json, value);
    }
}

struct slice tool_without_tokens(const struct record *record, struct slice document, bool hides_revisions,
                                 struct arena *arena)
{
    struct buffer out = {0};
    write_value(record, document, hides_revisions, arena, &(struct json){&out, false});
    struct slice result = arena_copy(arena, buffer_slice(&out));
    buffer_free(&out);
    return result;
}
