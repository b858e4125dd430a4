#include "coord/primitive/group/operations/group_discover.h"

#include "coord/access/access.h"
#include "coord/codec/number_text.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_stream.h"
#include "coord/watch/watch.h"

enum { SELECTIONS_MAX = 256, NAME_BYTES_MAX = 255, VERSION_BYTES_MAX = 64 };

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
    struct slice rest = ((const struct group_discover_args *)args)->groups;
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
