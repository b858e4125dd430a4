/* See capacity_view.h. */
#include "api/metrics/capacity_view.h"

#include "base/json_field.h"
#include "base/resource.h"

static void add_amount(struct json *json, const char *name, bool exists, size_t amount)
{
    if (exists) {
        json_uint_field(json, name, amount);
    } else {
        json_key(json, name);
        json_write_null(json);
    }
}

static void add_resource(struct json *json, enum resource resource, size_t used)
{
    static const char *const units[] = {[UNIT_NONE] = "none", [UNIT_ITEMS] = "items", [UNIT_BYTES] = "bytes"};
    const struct resource_row *row = &resource_table[resource];
    size_t maximum = resource_maximum(resource);
    json_open(json, '{');
    json_string_field(json, "name", row->name);
    json_string_field(json, "unit", units[row->share.unit]);
    add_amount(json, "used", row->share.unit != UNIT_NONE, used);
    add_amount(json, "limit", maximum != 0, resource_limit(resource));
    add_amount(json, "guaranteed", maximum != 0, resource_guaranteed(resource));
    add_amount(json, "maximum", maximum != 0, maximum);
    json_uint_field(json, "rejected", resource_rejections(resource));
    json_string_field(json, "description", row->description);
    json_string_field(json, "when_full", row->when_full);
    json_close(json, '}');
}

void capacity_view_json(const char *node, struct buffer *out)
{
    struct json json = {out, false};
    size_t used_bytes = 0;
    json_open(&json, '{');
    json_string_field(&json, "node", node);
    json_open_field(&json, "resources", '[');
    for (enum resource resource = RESOURCE_NONE + 1; resource < RESOURCES; resource++) {
        size_t used = resource_used(resource);
        if (resource_table[resource].share.unit == UNIT_BYTES) used_bytes += used;
        add_resource(&json, resource, used);
    }
    json_close(&json, ']');
    json_uint_field(&json, "used_bytes", used_bytes);
    json_uint_field(&json, "ceiling_bytes", memory_ceiling());
    json_uint_field(&json, "memory_bytes", memory_limit());
    json_close(&json, '}');
    buffer_add_byte(out, '\n');
}
