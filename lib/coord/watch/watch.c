/* Watches and waits: the operations 120-129, and what a stream or a parked request asks for. No rows.
 *
 * A condition of /v1/wait is TYPE:NAME:WHAT, a row of a primitive's table; or revision:N. */
#include "coord/watch/watch.h"

#include "base/check.h"
#include "coord/apply.h"
#include "coord/event.h"
#include "coord/legacy/details.h"
#include "coord/watch/watch_keys.h"

/* --- scopes --- */

static void add(struct watch_request *request, struct slice path, bool prefix)
{
    CHECK(request->scope_count < WATCH_SCOPES_MAX);
    request->scopes[request->scope_count++] = (struct watch_scope){.path = path, .prefix = prefix};
}

void watch_scope_add(struct watch_request *request, struct arena *arena, const char *parent,
                     struct slice name, bool prefix)
{
    size_t size = strlen(parent);
    uint8_t *path = arena_alloc(arena, size + name.size);
    memcpy(path, parent, size);
    if (name.size) memcpy(path + size, name.data, name.size);
    add(request, slice_of(path, size + name.size), prefix);
}

void watch_types_are(struct watch_request *request, struct arena *arena, const char *const *names)
{
    struct slice *types = arena_alloc(arena, WATCH_TYPES_MAX * sizeof *types);
    request->types = (struct list){types, 0};
    for (; *names; names++) {
        CHECK(request->types.count < WATCH_TYPES_MAX);
        types[request->types.count++] = slice_text(*names);
    }
}

void watch_holds(struct watch_request *request, struct arena *arena, const char *take, const void *args,
                 const char *const *ends)
{
    watch_types_are(request, arena, ends);
    request->ends = request->types;
    CHECK(request->types.count < WATCH_TYPES_MAX);
    ((struct slice *)request->types.items)[request->types.count++] = SLICE("yield");
    request->first = operation_by_name(slice_text(take));
    request->first_args = args;
}

bool watch_scope_holds(const struct watch_scope *scope, struct slice path)
{
    return scope->prefix ? slice_starts_with(path, scope->path) : slice_equal(path, scope->path);
}

void watch_object(struct watch_request *request, struct arena *arena, const struct operation *operation,
                  const void *args)
{
    struct buffer path = {0};
    bool prefix;
    CHECK(operation_object(operation, operation->object, args, 0, &path, &prefix));
    add(request, arena_copy(arena, buffer_slice(&path)), prefix);
    buffer_free(&path);
}

/* --- watch --- */

struct watch_args {
    struct slice prefix, path;
    struct list types;
    bool initial;
};
static const struct field watch_fields[] = {
    FIELD(1, BYTES, watch_args, prefix, "prefix", .max = EVENT_PATH_MAX,
          .about = "Watch the objects whose path starts with this prefix, such as `/locks/` or `/kv/app/`. "
                   "Without `prefix` or `path`, all objects are watched."),
    FIELD(2, BYTES, watch_args, path, "path", .max = EVENT_PATH_MAX,
          .about = "Watch only the object with this path, such as `/locks/deploy`."),
    FIELD(3, TEXTS, watch_args, types, "types", .max = WATCH_TYPES_MAX,
          .about = "Send only events of these types, such as `acquired,released`."),
    FIELD(4, BOOL, watch_args, initial, "initial",
          .about =
              "Start with the current state: one `present` event for each object, followed by a bookmark."),
};
static const struct record watch_args_record = RECORD("watch_args", watch_args, watch_fields);

static const struct field refused_fields[] = {
    FIELD(1, UINT, watch_refused, oldest, "oldest",
          .about = "Oldest revision from which a watch can still resume."),
    FIELD(2, UINT, watch_refused, revision, "revision",
          .about = "Latest revision that this node has applied."),
};
const struct record watch_refused_record = RECORD("watch_refused", watch_refused, refused_fields);

/* "/locks/" of "/locks/{name}"; empty: no object is read. */
static struct slice root_of(const struct operation *operation)
{
    const char *object = operation->object;
    return object ? slice_of(object, strcspn(object + 1, "/") + 2) : (struct slice){0};
}

static bool may_hold(const struct watch_scope *scope, struct slice root)
{
    if (!root.size) return false;
    return slice_starts_with(scope->path, root) ? scope->prefix || scope->path.size > root.size
                                                : scope->prefix && slice_starts_with(root, scope->path);
}

static bool tells_of(const struct primitive *primitive, const struct watch_scope *scope)
{
    for (size_t i = 0; i < primitive->operation_count; i++)
        if (may_hold(scope, root_of(&primitive->operations[i]))) return true;
    return false;
}

static void add_word(struct buffer *words, struct slice word)
{
    struct slice rest = buffer_slice(words);
    for (size_t size; rest.size; rest = slice_skip(rest, size + 2 < rest.size ? size + 2 : rest.size)) {
        const uint8_t *comma = memchr(rest.data, ',', rest.size);
        size = comma ? (size_t)(comma - rest.data) : rest.size;
        if (slice_equal(word, slice_of(rest.data, size))) return;
    }
    if (words->size) buffer_add_text(words, ", ");
    buffer_add_slice(words, word);
}

/* Empty: there can be objects of that path. */
static struct slice wrong_path(const struct watch_scope *scope, struct arena *arena)
{
    struct buffer roots = {0};
    for (size_t p = 0; primitives[p]; p++) {
        if (tells_of(primitives[p], scope)) {
            buffer_free(&roots);
            return (struct slice){0};
        }
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            struct slice root = root_of(&primitives[p]->operations[i]);
            if (root.size) add_word(&roots, root);
        }
    }
    struct slice why = arena_printf(
        arena, "no object can have this path; a path is a name after one of these prefixes: %.*s",
        SLICE_ARGS(buffer_slice(&roots)));
    buffer_free(&roots);
    return why;
}

static bool is_told(struct slice type, const struct watch_scope *scope, struct buffer *there_are)
{
    bool found = slice_is(type, "present"); /* what `initial` tells */
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->event_count && tells_of(primitives[p], scope); i++) {
            found |= slice_is(type, primitives[p]->events[i].name);
            add_word(there_are, slice_text(primitives[p]->events[i].name));
        }
    return found;
}

/* Empty: one of them may come. Released versions took others beside it. */
static struct slice wrong_type(struct list types, const struct watch_scope *scope, struct arena *arena)
{
    const struct slice *type = types.items;
    struct buffer here = {0};
    bool any = !types.count;
    for (size_t i = 0; i < types.count && !any; i++) any = is_told(type[i], scope, &here);
    struct slice why = {0};
    if (!any)
        why = arena_printf(
            arena, "types: the watched objects have no event of type %.*s; their event types are %.*s",
            SLICE_ARGS(*type), SLICE_ARGS(buffer_slice(&here)));
    buffer_free(&here);
    return why;
}

static void watch(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct watch_args *args = arguments;
    struct slice path = args->path.size ? args->path : args->prefix;
    struct watch_scope scope = {.path = path.size ? path : SLICE("/"), .prefix = !args->path.size};
    request->types = args->types;
    request->initial = args->initial;
    if (args->path.size && args->prefix.size)
        request->refusal = SLICE("path and prefix cannot be combined; set only one of them");
    else
        request->refusal = wrong_path(&scope, arena);
    if (!request->refusal.size) request->refusal = wrong_type(args->types, &scope, arena);
    if (!request->refusal.size) add(request, scope.path, scope.prefix);
}

/* --- wait --- */

struct wait_args {
    struct list until;
    bool any;
    uint64_t wait_ms;
};
static const struct field wait_fields[] = {
    FIELD(
        1, TEXTS, wait_args, until, "until", .flags = FIELD_REQUIRED, .min = 1, .max = WATCH_SCOPES_MAX,
        .about =
            "The conditions to wait for, each of at most 255 bytes: `lock:NAME:free`; `election:NAME:leader` "
            "(it has a leader); `key:NAME:exists`; `key:NAME:absent`; `key:NAME:=VALUE` (the value starts "
            "after the first `:=`); `queue:NAME:empty` (all tasks have finished); `group:NAME:count:>=:N` "
            "(at least N members are alive); `latch:NAME:open`; `counter:NAME:>=:N`; `counter:NAME:<=:N`; "
            "`once:NAME:done`; `commit:NAME:decided`; and `revision:N` (the cluster has reached it). In the "
            "URL, commas separate the conditions, so send a value that contains a comma in a JSON body."),
    FIELD(2, BOOL, wait_args, any, "any",
          .about = "Return as soon as any condition holds. By default, all must hold at the same revision."),
    FIELD(3, DURATION, wait_args, wait_ms, "wait", .max = 10 * 60 * 1000, .initial = 60 * 1000,
          .about = "Maximum time to wait. After it, the request fails with 412."),
};
static const struct record wait_args_record = RECORD("wait_args", wait_args, wait_fields);

struct wait_condition {
    struct slice condition;
    bool holds;
};
static const struct field condition_fields[] = {
    FIELD(1, TEXT, wait_condition, condition, "condition",
          .about = "The condition, as it was written in the request."),
    FIELD(2, BOOL, wait_condition, holds, "holds", .about = "True if the condition holds at `revision`."),
};
static const struct record condition_record = RECORD("wait_condition", wait_condition, condition_fields);

struct wait_result {
    struct list until;
    uint64_t revision;
};
static const struct field result_fields[] = {
    FIELD(1, LIST, wait_result, until, "until", .record = &condition_record,
          .about = "The state of each condition."),
    FIELD(2, UINT, wait_result, revision, "revision",
          .about = "Revision at which the conditions were evaluated."),
};
static const struct record wait_result_record = RECORD("wait_result", wait_result, result_fields);

struct wanted {
    const struct condition_kind *kind; /* NULL: a revision */
    struct condition condition;
    const void *args; /* of the query that shows the object */
    uint64_t revision;
};

static bool parse_number(struct slice text, uint64_t *number)
{
    bool found = text.size > 0;
    *number = slice_take_number(&text, 16);
    return found && !text.size;
}

static bool parse_signed(struct slice text, uint64_t *number)
{
    bool below = text.size && text.data[0] == '-';
    if (!parse_number(slice_skip(text, below), number)) return false;
    if (below) *number = -*number;
    return true;
}

/* Cuts off what stands behind the last colon. */
static bool take_last(struct slice *text, struct slice *last)
{
    const uint8_t *colon = text->size ? memrchr(text->data, ':', text->size) : NULL;
    if (!colon) return false;
    *last = slice_skip(*text, (size_t)(colon - text->data) + 1);
    text->size = (size_t)(colon - text->data);
    return true;
}

/* A value may hold colons: it begins behind the first ":=". */
static bool split(const struct condition_kind *kind, struct slice text, struct condition *condition)
{
    size_t size = strlen(kind->what) + 1;
    struct slice last;
    condition->name = text;
    if (kind->takes == CONDITION_VALUE) {
        for (size_t at = 0; at + size <= text.size; at++) {
            if (text.data[at] != ':' || memcmp(text.data + at + 1, kind->what, size - 1) != 0) continue;
            condition->name.size = at;
            condition->value = slice_skip(text, at + size);
            return true;
        }
        return false;
    }
    bool is_signed = kind->takes == CONDITION_SIGNED;
    if ((is_signed || kind->takes == CONDITION_NUMBER) &&
        !(take_last(&condition->name, &last) &&
          (is_signed ? parse_signed : parse_number)(last, &condition->number)))
        return false;
    if (condition->name.size < size) return false;
    condition->name.size -= size;
    return condition->name.data[condition->name.size] == ':' &&
           memcmp(condition->name.data + condition->name.size + 1, kind->what, size - 1) == 0;
}

/* The arguments of the object's query; NULL: no object can have that name. */
static const void *arguments_of(const struct wanted *wanted, struct arena *arena)
{
    const struct operation *query = operation_by_name(slice_text(wanted->kind->query));
    const char *part = strchr(query->object, '{') + 1;
    const struct field *field = record_field(query->args, slice_of(part, strcspn(part, "}")));
    struct setting setting = {
        .record = query->args, .data = arena_alloc(arena, query->args->size), .arena = arena};
    bool done = wanted->condition.name.size && setting_text(&setting, field, wanted->condition.name) &&
                setting_done(&setting);
    return done ? setting.data : NULL;
}

/* The kinds there are at a level, one after the other; NULL: no more. */
static const struct condition_kind *kind_at(size_t position, uint64_t level)
{
    for (size_t p = 0; primitives[p]; p++)
        for (const struct condition_kind *kind = primitives[p]->conditions; kind && kind->type; kind++)
            if (kind->level <= level && position-- == 0) return kind;
    return NULL;
}

static bool parse(struct slice text, uint64_t level, struct arena *arena, struct wanted *wanted)
{
    const struct condition_kind *kind;
    struct slice rest = text, type = slice_take_until(&rest, ':');
    *wanted = (struct wanted){0};
    if (slice_is(type, "revision")) return parse_number(rest, &wanted->revision);
    for (int valued = 1; valued >= 0 && !wanted->kind; valued--)
        for (size_t i = 0; (kind = kind_at(i, level)) && !wanted->kind; i++)
            if (slice_is(type, kind->type) && (kind->takes == CONDITION_VALUE) == valued &&
                split(kind, rest, &wanted->condition))
                wanted->kind = kind;
    return wanted->kind && (wanted->args = arguments_of(wanted, arena));
}

static bool holds(struct apply *apply, const struct wanted *wanted)
{
    if (!wanted->kind) return apply->index >= wanted->revision;
    struct apply query;
    apply_begin(&query, apply->rows, apply->arena, apply->index, apply->term, apply->time_ms);
    return wanted->kind->holds(&query, &wanted->condition);
}

static void refuse(struct apply *apply, struct slice text)
{
    static const char *const behind[] = {[CONDITION_PLAIN] = "",
                                         [CONDITION_NUMBER] = ":N",
                                         [CONDITION_SIGNED] = ":N",
                                         [CONDITION_VALUE] = "VALUE"};
    const struct condition_kind *kind;
    struct buffer why = {0};
    buffer_add_slice(&why, text);
    buffer_add_slice(&why,
                     slice_text(DETAIL(apply, OLD_BAD_UNTIL, " is not a valid condition; until accepts ")));
    for (size_t i = 0; (kind = kind_at(i, apply->level)); i++)
        buffer_printf(&why, "%s:NAME:%s%s, ", kind->type, kind->what, behind[kind->takes]);
    buffer_add_text(&why, "revision:N");
    apply_invalid(apply, arena_copy(apply->arena, buffer_slice(&why)));
    buffer_free(&why);
}

static void wait_until(struct apply *apply, const void *arguments)
{
    const struct wait_args *args = arguments;
    const struct slice *texts = args->until.items;
    struct wait_result *result = arena_alloc(apply->arena, sizeof *result);
    struct wait_condition *conditions = arena_alloc(apply->arena, args->until.count * sizeof *conditions);
    size_t held = 0;
    for (size_t i = 0; i < args->until.count; i++) {
        struct wanted wanted;
        if (!parse(texts[i], apply->level, apply->arena, &wanted)) {
            refuse(apply, texts[i]);
            return;
        }
        conditions[i] = (struct wait_condition){texts[i], holds(apply, &wanted)};
        held += conditions[i].holds;
    }
    *result = (struct wait_result){{conditions, args->until.count}, apply->index};
    bool done = args->any ? held > 0 : held == args->until.count;
    apply_answer(apply, done ? OUTCOME_OK : OUTCOME_UNCHANGED, &wait_result_record, result);
}

static void wait_watch(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct wait_args *args = arguments;
    for (size_t i = 0; i < args->until.count; i++) {
        struct wanted wanted;
        if (!parse(((const struct slice *)args->until.items)[i], UINT64_MAX, arena, &wanted))
            continue; /* it is refused */
        if (wanted.kind) {
            const struct operation *query = operation_by_name(slice_text(wanted.kind->query));
            watch_object(request, arena, query, wanted.args);
        } else if (args->any ? !request->revision || wanted.revision < request->revision
                             : wanted.revision > request->revision) {
            request->revision = wanted.revision;
        }
    }
}

/* --- table --- */

static const struct operation operations[] = {
    {.code = 120,
     .name = "watch",
     .may = MAY_PARTS,
     .method = "GET",
     .path = "/v1/watch",
     .kind = OPERATION_STREAM,
     .args = &watch_args_record,
     .refusal = &watch_refused_record,
     .watch = watch,
     .about = "Streams changes to objects, in order and without gaps.",
     .description =
         "The response is a stream of Server-Sent Events, or NDJSON with `Accept: application/x-ndjson`. To "
         "resume on any node, pass the last complete revision as `since`. "
         "With Server-Sent Events, the type of a control message (`bookmark`, `reset` or `end`) appears in "
         "the `event:` line, and a heartbeat can be a comment line. A node that does not reach `since` "
         "within 2 seconds returns 503 `min_revision_ahead`, so try another. A node closes a stream whose "
         "client leaves events unread for 10 seconds. If a key is not valid UTF-8, the `path` of its events "
         "is an object with the field `base64`. A watch that can never match, such as `prefix=/v1/locks/`, "
         "fails with 422.",
     .outcomes = "ok revision_gone lease_not_found lease_over senseless"},
    {.code = WATCH_KEYS_CODE,
     .name = "watch.keys",
     .level = 5,
     .may = MAY_PARTS,
     .kind = OPERATION_STREAM,
     .flags = OPERATION_KEY_RANGE,
     .args = &watch_keys_args_record,
     .refusal = &watch_refused_record,
     .watch = watch_keys,
     .about = "Streams changes to a range of keys for the etcd API.",
     .outcomes = "ok revision_gone"},
    {.code = 125,
     .name = "wait",
     .may = MAY_PARTS,
     .method = "GET",
     .path = "/v1/wait",
     .kind = OPERATION_QUERY,
     .flags = OPERATION_WAITS | OPERATION_CONDITION,
     .args = &wait_args_record,
     .result = &wait_result_record,
     .apply = wait_until,
     .watch = wait_watch,
     .about = "Waits until conditions on locks, elections, keys, queues or other objects hold.",
     .description =
         "If the conditions do not hold when `wait` ends, the response is 412 and `until` shows which ones "
         "failed. A condition may stop holding right after the response, so this does not replace a lock.",
     .outcomes = "ok precondition_failed senseless"},
};

const struct primitive watch_primitive = {
    .name = "watch",
    .code = WATCH_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .deferred = events_deferred,
    .timer = events_grace_ended,
};
