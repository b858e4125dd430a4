/* See fence.h. */
#include "coord/txn/fence.h"

#include "base/check.h"
#include "coord/access/access.h"

struct fence_lookup {
    const struct identity *identity; /* Objects on which it has no right are skipped. May be NULL. */
    bool inspected;                  /* At least one object was not skipped. */
    struct slice skipped;            /* The path of the first object that was skipped. */
    const struct fence_kind
        *kind; /* The kind that has accepted the token, or else the last whose prefix matched. */
};

enum { NAME_MAX_BYTES = 255, PART_MAX_BYTES = 128 };

static bool accepts_token(struct apply *apply, const struct fence_kind *kind, struct slice name,
                          struct slice part, uint64_t token, struct fence_lookup *lookup)
{
    if (lookup->identity) {
        struct slice path = access_path(apply->arena, kind->parent, name);
        if (kind->part && *kind->part)
            path = arena_printf(apply->arena, "%.*s%s%.*s", SLICE_ARGS(path), kind->part, SLICE_ARGS(part));
        if (!identity_may(lookup->identity, MAY_READ, path, false) &&
            !identity_may(lookup->identity, MAY_USE, path, false) &&
            !identity_may(lookup->identity, MAY_MANAGE, path, false)) {
            if (!lookup->skipped.size) lookup->skipped = path;
            return false;
        }
    }
    lookup->inspected = true;
    return kind->is_current(apply, name, part, token);
}

/* A name and a part can both contain slashes, so each one is tried, and the token decides. */
static bool accepts_rest(struct apply *apply, const struct fence_kind *kind, struct slice rest,
                         uint64_t token, struct fence_lookup *lookup)
{
    if (!kind->part) return accepts_token(apply, kind, rest, slice_of(NULL, 0), token, lookup);
    for (size_t at = 1; at <= NAME_MAX_BYTES && at + 1 < rest.size; at++)
        if (rest.data[at] == '/' && rest.size - at - 1 <= PART_MAX_BYTES &&
            accepts_token(apply, kind, slice_of(rest.data, at), slice_skip(rest, at + 1), token, lookup))
            return true;
    return false;
}

static bool find_fence(struct apply *apply, struct slice name, uint64_t token, struct fence_lookup *lookup)
{
    const struct fence_kind *fallback = NULL;
    for (const struct primitive *const *each = primitives; *each; each++)
        for (const struct fence_kind *kind = (*each)->fences; kind && kind->prefix; kind++) {
            struct slice prefix = slice_text(kind->prefix);
            if (!prefix.size) fallback = kind;
            if (!prefix.size || !slice_starts_with(name, prefix) || !rule_holds(apply, kind->rule)) continue;
            lookup->kind = kind;
            if (accepts_rest(apply, kind, slice_skip(name, prefix.size), token, lookup)) return true;
        }
    CHECK(fallback);
    if (!accepts_rest(apply, fallback, name, token, lookup)) return false;
    lookup->kind = fallback;
    return true;
}

bool fence_has_prefix(struct slice name)
{
    for (const struct primitive *const *each = primitives; *each; each++)
        for (const struct fence_kind *kind = (*each)->fences; kind && kind->prefix; kind++)
            if (*kind->prefix && slice_starts_with(name, slice_text(kind->prefix))) return true;
    return false;
}

bool fence_is_current(struct apply *apply, struct slice name, uint64_t token)
{
    return find_fence(apply, name, token, &(struct fence_lookup){0});
}

/* Returns the kind that accepts the token. Otherwise it responds with an error and returns NULL. */
static const struct fence_kind *require(struct apply *apply, struct slice name, uint64_t token)
{
    struct fence_lookup lookup = {0};
    if (apply->restricted && rule_holds(apply, RULE_FENCE_NEEDS_RIGHT)) lookup.identity = apply->identity;
    if (find_fence(apply, name, token, &lookup)) return lookup.kind;
    if (!lookup.inspected && !access_allows(apply, MAY_READ, lookup.skipped)) return NULL;
    apply_reject(apply, OUTCOME_FENCED,
                 arena_printf(apply->arena, "token %llu is not current on %s%.*s; nothing was changed",
                              (unsigned long long)token,
                              !lookup.kind || lookup.kind->guards ? "the lock " : "", SLICE_ARGS(name)));
    return NULL;
}

bool fence_holds(struct apply *apply, const struct guarded_args *args)
{
    if (!args->fence_lock.size) return true;
    const struct fence_kind *kind = require(apply, args->fence_lock, args->fence_token);
    if (!kind) return false;
    size_t prefix = strlen(kind->prefix);
    apply->fence.lock = args->fence_lock;
    apply->fence.election = kind->guards && prefix ? slice_skip(args->fence_lock, prefix) : slice_of(NULL, 0);
    apply->fence.passes_no_guard = !kind->guards;
    apply->fence.token = args->fence_token;
    return true;
}

static const struct field check_fields[] = {
    FIELD(1, NAME, guarded_args, fence_lock, "name", .flags = FIELD_REQUIRED, .max = FENCE_MAX,
          .about = "The grant, as in the header `Coord-Fence`: the name of a lock, `election/NAME`, "
                   "`task/QUEUE/ID`, "
                   "`member/GROUP/ID`, `shard/GROUP/NUMBER` or `once/NAME`."),
    FIELD(2, UINT, guarded_args, fence_token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the grant."),
};
const struct record fence_check_record = RECORD("fence_check", guarded_args, check_fields);

void fence_check(struct apply *apply, const void *arguments)
{
    const struct guarded_args *args = arguments;
    if (require(apply, args->fence_lock, args->fence_token)) apply_answer(apply, OUTCOME_NOTHING, NULL, NULL);
}
