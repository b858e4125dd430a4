#include "coord/watch/watch_keys.h"

#include "coord/access/access.h"
#include "coord/event.h"

#define KEYS_END "/kv0" /* the lowest path above those of all keys */

enum { BOUND_MAX = EVENT_PATH_MAX - (sizeof WATCH_KEYS_PATH - 1) };

static const struct field fields[] = {
    FIELD(1, BYTES, watch_keys_args, key, "key", .max = BOUND_MAX, .about = "Watch only this key."),
    FIELD(2, BYTES, watch_keys_args, prefix, "prefix", .max = BOUND_MAX,
          .about = "A prefix that all keys of the range have. Permissions are checked on it."),
    FIELD(3, BYTES, watch_keys_args, from, "from", .max = BOUND_MAX, .about = "The first key of the range."),
    FIELD(4, BYTES, watch_keys_args, to, "to", .max = BOUND_MAX,
          .about = "The end of the range, which is excluded. By default, the range has no end."),
    FIELD(5, BOOL, watch_keys_args, no_puts, "no_puts", .about = "Omit puts."),
    FIELD(6, BOOL, watch_keys_args, no_deletes, "no_deletes", .about = "Omit deletions."),
};
const struct record watch_keys_args_record = RECORD("watch_keys_args", watch_keys_args, fields);

void watch_keys(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct watch_keys_args *args = arguments;
    request->keys = true;
    watch_scope_add(request, arena, WATCH_KEYS_PATH, args->key.size ? args->key : args->prefix,
                    !args->key.size);
    if (!args->key.size) {
        request->scopes[0].from = access_path(arena, WATCH_KEYS_PATH, args->from);
        request->scopes[0].to =
            args->to.size ? access_path(arena, WATCH_KEYS_PATH, args->to) : SLICE(KEYS_END);
    }
    if (!args->no_puts && !args->no_deletes) return;
    /* An empty list would select all types, so a stream without events selects a type that no event has. */
    const char *type = !args->no_puts ? "put" : "deleted";
    watch_types_are(request, arena,
                    (const char *const[]){args->no_puts && args->no_deletes ? "none" : type, NULL});
}
