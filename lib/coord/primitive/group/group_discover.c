#include "coord/primitive/group/group_discover.h"

#include "coord/access/access.h"
#include "coord/codec/number_text.h"
#include "coord/watch/watch.h"

enum { SELECTIONS_MAX = 256, NAME_BYTES_MAX = 255, VERSION_BYTES_MAX = 64 };

struct discover_args {
    struct slice groups;
};
static const struct field args_fields[] = {
    FIELD(
        1, TEXT, discover_args, groups, "groups", .max = 16384,
        .about =
            "Up to 256 groups, separated by commas. Each may be followed by `;tag=TAG`, `;version=VERSION`, "
            "`;load` and `;since=REVISION`. The latter is for a copy that is older than the request's "
            "`since`, and 0 "
            "requests the whole list. Within a name, write `%`, `,` and `;` as `%25`, `%2C` and `%3B`."),
};
const struct record group_discover_record = RECORD("group_discover", discover_args, args_fields);

/* Fails if `name` is already set. */
static bool read_name(struct arena *arena, struct slice text, size_t max, struct slice *name)
{
    if (name->size) return false;
    uint8_t *bytes = arena_alloc(arena, text.size + 1);
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++) {
        int byte = text.data[i];
        if (byte == '%') {
            if (i + 2 >= text.size) return false;
            int high = hex_value(text.data[++i]), low = hex_value(text.data[++i]);
            byte = high < 0 || low < 0 ? 0 : high * 16 + low;
            if (byte < ' ' || byte > '~') return false;
        }
        bytes[size++] = (uint8_t)byte;
    }
    *name = slice_of(bytes, size);
    return size <= max;
}

static bool read_option(struct arena *arena, struct slice value, struct selection *selection)
{
    struct slice name = slice_take_until(&value, '=');
    if (slice_is(name, "tag")) return read_name(arena, value, NAME_BYTES_MAX, &selection->filter.tag);
    if (slice_is(name, "version"))
        return read_name(arena, value, VERSION_BYTES_MAX, &selection->filter.version);
    if (slice_is(name, "load") && !value.size) {
        selection->load = true;
        return true;
    }
    if (!slice_is(name, "since") || selection->since_given) return false;
    selection->since_given = true;
    return number_from_text(value, &selection->since);
}

static bool read_selection(struct arena *arena, struct slice text, struct selection *selection)
{
    bool valid = read_name(arena, slice_take_until(&text, ';'), NAME_BYTES_MAX, &selection->group);
    while (valid && text.size) valid = read_option(arena, slice_take_until(&text, ';'), selection);
    return valid && selection->group.size;
}

void group_discover(struct arena *arena, const void *args, struct watch_request *request)
{
    struct slice rest = ((const struct discover_args *)args)->groups;
    size_t count = 1;
    for (size_t i = 0; i < rest.size; i++) count += rest.data[i] == ',';
    if (count > SELECTIONS_MAX) {
        request->refusal =
            arena_printf(arena, "groups has more than %d items; open several streams", SELECTIONS_MAX);
        return;
    }
    struct selection *selections = arena_alloc(arena, count * sizeof *selections);
    request->selections = (struct list){selections, count};
    if (!rest.size) {
        watch_scope_add(request, arena, GROUPS_PATH, rest, true);
        return;
    }
    struct slice *paths = arena_alloc(arena, count * sizeof *paths);
    for (size_t i = 0; i < count; i++) {
        if (!read_selection(arena, slice_take_until(&rest, ','), &selections[i])) {
            request->refusal = arena_printf(arena,
                                            "item %zu of groups is invalid; write "
                                            "NAME[;tag=TAG][;version=VERSION][;load][;since=REVISION], "
                                            "with at most %d bytes in a name or tag and %d in a version",
                                            i + 1, NAME_BYTES_MAX, VERSION_BYTES_MAX);
            return;
        }
        paths[i] = access_path(arena, GROUPS_PATH, selections[i].group);
    }
    request->reads = (struct list){paths, count};
}

/* --- events --- */

static const struct field discovered_fields[] = {
    FIELD(1, TEXT, discovered, selection.group, "group"),
    FIELD(2, TEXT, discovered, selection.filter.tag, "tag"),
    FIELD(3, TEXT, discovered, selection.filter.version, "version"),
    FIELD(4, TEXT, discovered, id, "id", .flags = FIELD_NULL),
    FIELD(5, RECORD, discovered, member, "member", .record = &member_view_record),
};
const struct record discovered_record = RECORD("discovered", discovered, discovered_fields);

const char *const standing_choices[STANDINGS + 1] = {
    [STANDING_FIT] = "healthy",
    [STANDING_SPARE] = "standby",
    [STANDING_PROBATION] = "probation",
    [STANDING_SPARE_PROBATION] = "standby_probation",
    [STANDING_TRIAL] = "half_open",
    [STANDING_UP] = "unhealthy",
    [STANDING_SPARE_UP] = "standby_unhealthy",
    [STANDING_LEAVING] = "draining",
    [STANDING_SILENT] = "unresponsive",
    [STANDING_EXCLUDED] = "excluded",
};

static const struct field member_fields[] = {
    FIELD(1, TEXT, ranked_member, group, "group"),
    FIELD(2, TEXT, ranked_member, member.id, "id"),
    FIELD(3, TEXT, ranked_member, member.address, "address", .flags = FIELD_NULL),
    FIELD(4, UINT, ranked_member, member.weight, "weight"),
    FIELD(5, TEXTS, ranked_member, member.tags, "tags"),
    FIELD(6, CHOICE, ranked_member, standing, "standing", .choices = standing_choices),
};
const struct record ranked_member_record = RECORD("ranked_member", ranked_member, member_fields);

static const struct field group_fields[] = {
    FIELD(1, TEXT, ranked_group, group, "group"),
    FIELD(2, UINT, ranked_group, panic_percent, "panic"),
};
const struct record ranked_group_record = RECORD("ranked_group", ranked_group, group_fields);
