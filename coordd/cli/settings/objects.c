#include "coordd/cli/settings/objects.h"

#include "base/json_read.h"
#include "coord/access/etcd_users.h"
#include "coordd/cli/settings/values.h"

#include <jansson.h>

const struct section_names section_names[SECTIONS] = {{"quotas", "quota"},
                                                      {"queues", "queue"},
                                                      {"schedules", "schedule"},
                                                      {"groups", "group"},
                                                      {"policies", "policy"}};

const struct operation *section_operation(enum section section, const char *verb)
{
    char name[32];
    snprintf(name, sizeof name, "%s.%s", section_names[section].singular, verb);
    return operation_by_name(slice_text(name));
}

void objects_close(struct objects *objects)
{
    read_queue_free(&objects->reads);
    response_free(&objects->response);
    client_close(objects->client);
}

static bool check_json(struct response *response)
{
    if (json_is_object(response->json)) return true;
    snprintf(response->reason, sizeof response->reason, "the response is not a JSON object");
    return false;
}

bool objects_fetch(struct objects *objects, struct buffer *target)
{
    struct response *response = &objects->response;
    bool found = client_send(objects->client, &(struct request){.target = target_text(target)}, response);
    buffer_free(target);
    return found && check_json(response);
}

void objects_request(struct objects *objects, enum section section, struct slice name)
{
    const char *overrides = section == SECTION_QUEUES ? "true" : NULL;
    read_queue_add(
        &objects->reads,
        (struct queued_read){section_operation(section, "get")->name, name, {{"overrides", overrides}}});
}

bool objects_take_response(struct objects *objects)
{
    struct response *response = &objects->response;
    if (read_queue_next(&objects->reads, objects->client, response)) return check_json(response);
    return response->status == 404 && response_is_rejection(response);
}

bool objects_take(struct objects *objects, struct slice *view)
{
    *view = (struct slice){0};
    if (!objects_take_response(objects)) return false;
    if (objects->response.status != 404)
        *view = arena_copy(objects->arena, json_trim(buffer_slice(&objects->response.body)));
    return true;
}

static void add_names(struct objects *objects, enum section section, struct buffer *names)
{
    const json_t *items = json_object_get(objects->response.json, section_names[section].plural);
    const char *key = section_operation(section, "put")->args->fields[0].name;
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i), *text = json_object_get(item, key);
        struct slice name =
            arena_copy(objects->arena, slice_of(json_string_value(text), json_string_length(text)));
        bool is_etcd_role = section == SECTION_POLICIES && slice_starts_with(name, SLICE(ETCD_NAME_PREFIX)) &&
                            !json_array_size(json_object_get(item, "rules"));
        if (!is_etcd_role) buffer_add(names, &name, sizeof name);
    }
}

bool objects_list(struct objects *objects, enum section section, const char *prefix, struct list *names)
{
    struct buffer found = {0};
    const char *cursor = "";
    bool listed;
    do {
        struct buffer target = {0};
        buffer_printf(&target, "%s?limit=200", section_operation(section, "list")->path);
        if (*prefix) target_add(&target, "&prefix=%s", prefix);
        if (*cursor) target_add(&target, "&cursor=%s", cursor);
        listed = objects_fetch(objects, &target);
        if (listed) add_names(objects, section, &found);
        cursor = response_string(&objects->response, "cursor");
    } while (listed && *cursor);
    *names = (struct list){arena_alloc(objects->arena, found.size), found.size / sizeof(struct slice)};
    if (found.size) memcpy(names->items, found.data, found.size);
    buffer_free(&found);
    return listed;
}

struct slice objects_body(struct arena *arena, enum section section, struct slice view, uint64_t omitted)
{
    const struct record *record = section_operation(section, "put")->args;
    struct buffer out = {0};
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (!value_is_setting(field) || (omitted >> i & 1)) continue;
        struct slice value = value_in_view(arena, field, view);
        if (slice_equal(value, value_default(arena, field)) && !(field->flags & FIELD_REQUIRED) &&
            !value_is_override(arena, field, view))
            continue;
        buffer_printf(&out, "%s\n      \"%s\": ", out.size ? "," : "{", field->name);
        value_write(field, value, &out);
    }
    buffer_add_text(&out, out.size ? "\n    }" : "{}");
    struct slice body = arena_copy(arena, buffer_slice(&out));
    buffer_free(&out);
    return body;
}
