#include "coordd/cli/settings/ownership.h"

#include "base/json.h"
#include "coordd/cli/commands/key_pages.h"

#include <jansson.h>

static struct slice string_at(const json_t *object, const char *name)
{
    const json_t *text = json_object_get(object, name);
    return slice_of(json_string_value(text), json_string_length(text));
}

static bool is_array_of_strings(struct slice json)
{
    if (!slice_starts_with(json, SLICE("["))) return false;
    for (struct slice inside = json_inside(json), item; json_next(&inside, NULL, &item);)
        if (item.data[0] != '"') return false;
    return true;
}

static void parse(struct arena *arena, const json_t *entry, struct ownership *record)
{
    struct slice value = arena_copy(arena, string_at(entry, "value"));
    struct json_fault fault;
    record->revision = (uint64_t)json_integer_value(json_object_get(entry, "revision"));
    if (!json_check(value, arena, &fault)) return;
    value = json_trim(value);
    if (value.data[0] != '{' || !slice_is(json_member(value, "format", arena), "1")) return;
    struct slice owner = json_member(value, "owner", arena), settings = json_member(value, "settings", arena);
    if (!slice_starts_with(owner, SLICE("\"")) || !is_array_of_strings(settings)) return;
    record->owner = json_unquote(owner, arena);
    record->settings = settings;
}

static struct slice key_for(struct arena *arena, enum section section, struct slice name)
{
    return arena_printf(arena, OWNERSHIP_PREFIX "%s/%.*s", section_names[section].plural, SLICE_ARGS(name));
}

void ownership_request(struct objects *objects, enum section section, struct slice name,
                       struct ownership *record)
{
    *record = (struct ownership){.key = key_for(objects->arena, section, name)};
    read_queue_add(&objects->reads, (struct queued_read){.operation = "kv.get", .name = record->key});
}

bool ownership_take(struct objects *objects, struct ownership *record)
{
    bool read = objects_take_response(objects);
    if (read && objects->response.status != 404) parse(objects->arena, objects->response.json, record);
    if (objects->response.status == 403)
        cli_message(objects->args, "--owner needs read and use on its records in /kv/" OWNERSHIP_PREFIX "*");
    return read;
}

bool ownership_list(struct objects *objects, enum section section, const char *prefix, const char *owner,
                    struct buffer *names)
{
    struct slice start = key_for(objects->arena, section, slice_text(prefix));
    const json_t *cursor = NULL;
    do {
        struct buffer target = {0};
        buffer_add_text(&target, "/v1/kv?limit=1000&prefix=");
        target_add_bytes(&target, start);
        if (cursor) key_add_cursor(&target, cursor);
        if (!objects_fetch(objects, &target)) return false;
        const json_t *entries = json_object_get(objects->response.json, "keys");
        for (size_t i = 0; i < json_array_size(entries); i++) {
            struct slice key = string_at(json_array_get(entries, i), "key");
            struct ownership record = {0};
            parse(objects->arena, json_array_get(entries, i), &record);
            if (!slice_is(record.owner, owner) || !slice_starts_with(key, start)) continue;
            struct slice name = arena_copy(objects->arena, slice_skip(key, start.size - strlen(prefix)));
            if (name.size) buffer_add(names, &name, sizeof name);
        }
        cursor = json_object_get(objects->response.json, "cursor");
    } while (cursor && !json_is_null(cursor));
    return true;
}

void ownership_write(const struct ownership *record, bool deletes, struct buffer *out)
{
    buffer_printf(out, "{\"op\":\"kv.%s\",\"key\":", deletes ? "delete" : "put");
    json_text(&(struct json){.out = out}, record->key);
    if (!deletes) {
        struct buffer value = {0};
        buffer_add_text(&value, "{\"format\":1,\"owner\":");
        json_text(&(struct json){.out = &value}, record->owner);
        buffer_printf(&value, ",\"settings\":%.*s}", SLICE_ARGS(record->settings));
        buffer_add_text(out, ",\"value\":");
        json_text(&(struct json){.out = out}, buffer_slice(&value));
        buffer_free(&value);
    }
    if (record->revision)
        buffer_printf(out, ",\"if_match\":%llu}", (unsigned long long)record->revision);
    else
        buffer_add_text(out, ",\"if_none_match\":true}");
}
