/* Describes the tools to a model. The schemas use only plain types, which every host supports. */
#include "api/mcp/tool.h"

#include "base/check.h"
#include "base/json_field.h"

bool tool_next_argument(const struct operation *operation, struct slice *rest, struct tool_argument *argument)
{
    if (!rest->size) return false;
    argument->initial = slice_take_until(rest, ' ');
    struct slice name = slice_take_until(&argument->initial, '=');
    argument->field = record_field(operation->args, name);
    CHECK(argument->field);
    /* Under /v1, the value of a key is the body, which may be absent. */
    argument->required = (argument->field->flags & FIELD_REQUIRED) || slice_is(name, "value");
    return true;
}

/* Some hosts reject dots in the name of a tool. */
static struct slice name_of(const struct operation *operation, char name[static 64])
{
    size_t size = 0;
    for (const char *at = operation->name; *at && size < 64; at++) name[size++] = *at == '.' ? '_' : *at;
    return slice_of(name, size);
}

const struct operation *tool_find(struct slice wanted)
{
    char name[64];
    for (const struct primitive *const *each = primitives; *each; each++)
        for (size_t i = 0; i < (*each)->operation_count; i++) {
            const struct operation *operation = &(*each)->operations[i];
            if (operation->tool && slice_equal(name_of(operation, name), wanted)) return operation;
        }
    return NULL;
}

/* These replace the descriptions of fields that mention headers, defaults or arguments that a tool lacks. */
static const struct override {
    const char *operation, *field, *about;
    size_t choices; /* If it is not 0, the tool offers only this many of the field's choices. */
} overrides[] = {
    {"lock.acquire", "name", "Name of the lock. Names are compared exactly: a/b is not ./a/b.", 0},
    {"lock.acquire", "ttl", "How long the lock lasts unless you renew it.", 0},
    {"lock.acquire", "owner", "A name that shows other agents who holds or waits for the lock.", 0},
    {"lock.acquire", "mode", "Hold the lock alone (the default), or share it with other readers.", 2},
    {"lock.acquire_many", "ttl", "How long the locks last unless you renew them.", 0},
    {"lock.acquire_many", "owner", "A name that shows other agents who holds the locks.", 0},
    {"kv.put", "value", "The text to store. It replaces the key's whole value.", 0},
    {"kv.put", "ttl", "Delete the key after this time. The next put replaces or removes the TTL.", 0},
    {"kv.put", "if_match", "Write only if the key's revision equals this number.", 0},
    {"kv.put", "if_none_match", "Write only if the key does not exist.", 0},
    {"kv.delete", "if_match", "Delete only if the key's revision equals this number.", 0},
    {"queue.enqueue", "priority", "Priority of the task; 0 is the most urgent.", 0},
    {"queue.enqueue", "delay", "Delay before the task can be claimed.", 0},
    {"queue.claim", "ttl", "How long the claim lasts unless you extend it.", 0},
};

static struct override override_of(const struct operation *operation, const struct field *field)
{
    for (size_t i = 0; i < sizeof overrides / sizeof *overrides; i++)
        if (!strcmp(overrides[i].operation, operation->name) && !strcmp(overrides[i].field, field->name))
            return overrides[i];
    return (struct override){.about = field->about};
}

static void write_type(const struct field *field, size_t choices, struct json *json)
{
    bool boolean = field->type == FIELD_BOOL || field->choices == false_or_true;
    if (field->type == FIELD_JSON) return;
    if (field->type == FIELD_TEXTS) {
        json_string_field(json, "type", "array");
        json_raw_field(json, "items", SLICE("{\"type\":\"string\"}"));
        return;
    }
    json_string_field(json, "type", boolean ? "boolean" : field->type == FIELD_UINT ? "integer" : "string");
    if (boolean || field->type != FIELD_CHOICE) return;
    json_open_field(json, "enum", '[');
    for (size_t i = 0; field->choices[i] && (!choices || i < choices); i++)
        json_text(json, slice_text(field->choices[i]));
    json_close(json, ']');
}

static void write_property(const struct operation *operation, const struct tool_argument *argument,
                           struct json *json)
{
    const struct field *field = argument->field;
    struct buffer text = {0};
    struct override override = override_of(operation, field);
    buffer_add_text(&text, override.about);
    if (field->type == FIELD_DURATION) buffer_add_text(&text, " Give a unit, as in 30s.");
    if (!strcmp(field->name, "wait")) buffer_printf(&text, " At most %ds.", TOOL_WAIT_MAX_MS / 1000);
    if (argument->initial.size) buffer_printf(&text, " Default: %.*s.", SLICE_ARGS(argument->initial));
    json_open_field(json, field->name, '{');
    write_type(field, override.choices, json);
    json_text_field(json, "description", buffer_slice(&text));
    json_close(json, '}');
    buffer_free(&text);
}

/* Describes an argument that is not a field of the operation. */
static void write_extra(const char *name, const char *type, const char *description, struct json *json)
{
    json_open_field(json, name, '{');
    json_string_field(json, "type", type);
    json_string_field(json, "description", description);
    json_close(json, '}');
}

static void write_schema(const struct operation *operation, struct json *json)
{
    struct tool_argument argument;
    json_open_field(json, "inputSchema", '{');
    json_string_field(json, "type", "object");
    json_open_field(json, "properties", '{');
    for (struct slice rest = slice_text(operation->tool->arguments);
         tool_next_argument(operation, &rest, &argument);)
        write_property(operation, &argument, json);
    if (operation->kind == OPERATION_COMMAND) {
        write_extra(ARGUMENT_IDEMPOTENCY_KEY, "string", "From " TOOL_CREATE_KEY ". Makes a retry safe.",
                    json);
        write_extra(ARGUMENT_FENCE, "string", "LOCK:TOKEN. The call fails if you have lost that lock.", json);
    }
    if (tool_reads_parts(operation))
        write_extra("cursor", "string", "The cursor of a partial result, to read on.", json);
    if (tool_has_max_bytes(operation))
        write_extra("max_bytes", "integer", "Size limit of the result. Default: 20000.", json);
    json_close(json, '}');
    json_open_field(json, "required", '[');
    for (struct slice rest = slice_text(operation->tool->arguments);
         tool_next_argument(operation, &rest, &argument);)
        if (argument.required) json_text(json, slice_text(argument.field->name));
    json_close(json, ']');
    json_bool_field(json, "additionalProperties", false);
    json_close(json, '}');
}

static void write_tool(const struct operation *operation, struct json *json)
{
    char name[64];
    json_open(json, '{');
    json_text_field(json, "name", name_of(operation, name));
    json_string_field(json, "description", operation->tool->description);
    write_schema(operation, json);
    json_raw_field(json, "annotations",
                   operation->kind == OPERATION_QUERY
                       ? SLICE("{\"readOnlyHint\":true,\"openWorldHint\":false}")
                       : SLICE("{\"openWorldHint\":false}"));
    json_close(json, '}');
}

static void write_key_tool(struct json *json)
{
    json_raw(json, SLICE("{\"name\":\"" TOOL_CREATE_KEY "\",\"description\":\"Returns a new idempotency_key. "
                         "A call that you repeat with that key has no second effect, and returns its first "
                         "result. Do not invent keys, because another agent may invent the same one.\","
                         "\"inputSchema\":{\"type\":\"object\",\"properties\":{},\"required\":[],"
                         "\"additionalProperties\":false},"
                         "\"annotations\":{\"readOnlyHint\":true,\"openWorldHint\":false}}"));
}

static bool may_call(const struct identity *identity, const struct operation *operation)
{
    /* lock.release_many names no object, and checks each lock that it finds. */
    if (operation->may == MAY_OWN) return identity_may_some(identity, MAY_USE, SLICE("/locks/"));
    struct slice parent = slice_of(operation->on, strcspn(operation->on, "{"));
    return identity_may_some(identity, operation->may == MAY_LIST ? MAY_READ : operation->may, parent);
}

void tool_write_list(const struct identity *identity, struct json *json)
{
    bool writes = false;
    json_open(json, '[');
    for (const struct primitive *const *each = primitives; *each; each++)
        for (size_t i = 0; i < (*each)->operation_count; i++) {
            const struct operation *operation = &(*each)->operations[i];
            if (!operation->tool || !may_call(identity, operation)) continue;
            write_tool(operation, json);
            writes |= operation->kind == OPERATION_COMMAND;
        }
    if (writes) write_key_tool(json);
    json_close(json, ']');
}
