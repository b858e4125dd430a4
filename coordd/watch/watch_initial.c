/* The present state, object by object, before the events that follow it. It takes many turns when there is
 * much, and entries are applied meanwhile. So before each page of objects, the events since the page before
 * are sent of those objects that were shown already; those of objects still to come show in their page. Then
 * a bookmark with the revision of the last page, and the watcher is live: as if all had been read at once.
 *
 * Objects are found by the tables: a query with the object "/locks/{prefix}*" lists names, the query with
 * "/locks/{name}", or "/queues/{queue}*", and a path that ends so shows each. Members of a group lie beneath
 * it, and are shown to who watches those of one group. Nothing before the bookmark carries an id: whoever
 * breaks off begins anew. */
#include "base/check.h"
#include "base/memory.h"
#include "coord/activity.h"
#include "coordd/watch/watch_internal.h"

enum { PAGE = 32, STEPS_PER_TURN = 64 };

struct list_of_objects {
    const struct operation *list, *get;
    struct slice parent; /* "/locks/", "/groups/web/members/" */
    struct slice owner;  /* "web"; empty: it has none */
    struct slice part;   /* "name": an argument of get, and of the list's items, or else their first member */
};

/* --- the tables --- */

static struct slice parent_of(const char *object)
{
    return slice_of(object, strcspn(object, "{*"));
}

static bool shows_one(const struct operation *operation)
{
    return operation->path && operation->path[strlen(operation->path) - 1] == '}';
}

/* A query of one object may have a prefix too: it changes with what is below it. */
static bool is_list(const struct operation *operation)
{
    if (operation->kind != OPERATION_QUERY || !operation->object || shows_one(operation)) return false;
    return operation->object[strlen(operation->object) - 1] == '*';
}

/* `head`: how its object begins, "/locks/" or "/groups/{group}/members/". */
static const struct operation *get_of(struct slice head, struct slice *part)
{
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            if (operation->kind != OPERATION_QUERY || !operation->object || is_list(operation)) continue;
            if (!shows_one(operation)) continue; /* it asks something else of the object */
            if (operation->watch) continue;      /* tasks, which are listed by state */
            if (!slice_starts_with(slice_text(operation->object), head)) continue;
            const char *rest = operation->object + head.size;
            if (*rest != '{') continue;
            const char *behind = rest + strcspn(rest, "}") + 1;
            if (*behind && strcmp(behind, "*") != 0) continue;
            *part = slice_of(rest + 1, strcspn(rest + 1, ".}"));
            return operation;
        }
    return NULL;
}

/* Where its objects are. False: beneath one that the scope does not name. */
static bool find_parent(struct list_of_objects *list, const struct watch_scope *scope, struct slice *head)
{
    const char *object = list->list->object, *rest = strchr(object, '}');
    *head = list->parent = parent_of(object);
    list->owner = (struct slice){0};
    if (!rest || rest[1] != '/') return true;
    *head = slice_of(object, strlen(object) - 1);
    if (!slice_starts_with(scope->path, list->parent)) return false;
    struct slice within = slice_skip(scope->path, list->parent.size);
    size_t size = strlen(rest + 1) - 1;
    const uint8_t *at = within.size ? memmem(within.data, within.size, rest + 1, size) : NULL;
    if (!at) return false;
    list->owner = slice_of(within.data, (size_t)(at - within.data));
    list->parent.data = scope->path.data;
    list->parent.size += list->owner.size + size;
    return list->owner.size;
}

/* The list at that position, of all of which the objects can be shown. */
static bool list_at(size_t position, const struct watch_scope *scope, struct list_of_objects *found)
{
    struct slice head;
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++) {
            const struct operation *operation = &primitives[p]->operations[i];
            if (!is_list(operation)) continue;
            found->list = operation;
            if (!find_parent(found, scope, &head)) continue;
            found->get = get_of(head, &found->part);
            if (found->get && position-- == 0) return true;
        }
    return false;
}

static bool list_of(const struct watch_scope *scope, struct slice path, struct list_of_objects *found,
                    size_t *position)
{
    struct list_of_objects each;
    bool any = false;
    for (size_t at = 0; list_at(at, scope, &each); at++)
        if (slice_starts_with(path, each.parent) && (!any || each.parent.size > found->parent.size)) {
            *found = each;
            *position = at;
            any = true;
        }
    return any;
}

/* --- life --- */

struct initial *initial_new(const struct watch_scope *scope, uint64_t revision)
{
    struct initial *initial = memory_new(sizeof *initial + scope->path.size);
    uint8_t *path = (uint8_t *)(initial + 1);
    memcpy(path, scope->path.data, scope->path.size);
    initial->scope = (struct watch_scope){.path = slice_of(path, scope->path.size), .prefix = scope->prefix};
    initial->seen = revision;
    initial->page_size = PAGE;
    return initial;
}

void initial_free(struct initial *initial)
{
    buffer_free(&initial->cursor);
    free(initial);
}

/* --- one object --- */

static uint64_t remaining(void *context, uint64_t lease)
{
    const struct watches *watches = context;
    if (!lease_clock_is_leading(watches->leases)) return RECORD_UNKNOWN;
    return lease_clock_remaining_unconfirmed(watches->leases, lease, watches->view.now_ms);
}

static const struct answer *query(struct watches *watches, const struct watcher *watcher,
                                  const struct operation *operation, const void *args)
{
    struct apply apply;
    const struct watches_view *view = &watches->view;
    apply_begin(&apply, view->rows, &watches->arena, view->applied, view->term,
                view->time_ms + view->idle_ms);
    apply.caller = &watcher->topic->reader->caller;
    activity_begin(
        &(struct activity){.kind = ACTIVITY_READ, .apply = &apply, .operation = operation, .args = args});
    coord_query(&apply, operation, args);
    activity_end();
    return apply.answers.first;
}

static bool set_owner(struct setting *setting, const struct list_of_objects *list)
{
    const char *part = strchr(list->list->object, '{');
    return !list->owner.size ||
           setting_text(setting, record_field(setting->record, slice_of(part + 1, strcspn(part + 1, "}"))),
                        list->owner);
}

/* Returns false if the object must wait for credit or for memory. */
static bool show(struct watches *watches, struct watcher *watcher, struct slice path,
                 const struct list_of_objects *list, struct slice name)
{
    const struct operation *get = list->get;
    struct setting setting = {
        .record = get->args, .data = arena_alloc(&watches->arena, get->args->size), .arena = &watches->arena};
    const struct field *field = record_field(get->args, list->part);
    if (!field || !set_owner(&setting, list) || !setting_text(&setting, field, name) ||
        !setting_done(&setting))
        return true;
    const struct answer *answer = query(watches, watcher, get, setting.data);
    if (answer->outcome != OUTCOME_OK || !answer->shape) return true;
    bool untold =
        get == operation_lease_get && !lease_emits_events(answer->data); /* no event tells its end */
    if (untold) return true;
    struct event event = {.revision = watches->view.applied,
                          .time_ms = watches->view.time_ms,
                          .path = path,
                          .shape = answer->shape};
    event.data = record_copy(answer->shape, answer->data, &watches->arena, remaining, watches);
    return initial_send(watches, watcher, &event, "present");
}

/* --- a page --- */

static bool set_if_there(struct setting *setting, const char *name, struct slice text)
{
    const struct field *field = record_field(setting->record, slice_text(name));
    return !field || !text.size || setting_text(setting, field, text);
}

static const void *page_arguments(struct watches *watches, const struct initial *initial,
                                  const struct list_of_objects *list)
{
    const struct record *record = list->list->args;
    struct setting setting = {
        .record = record, .data = arena_alloc(&watches->arena, record->size), .arena = &watches->arena};
    struct slice prefix = {0};
    if (initial->scope.path.size > list->parent.size)
        prefix = slice_skip(initial->scope.path, list->parent.size);
    bool prefixed = strchr(list->list->object, '{') != NULL;
    const struct field *limit = record_field(record, SLICE("limit"));
    bool done = set_owner(&setting, list) && (!prefixed || set_if_there(&setting, "prefix", prefix)) &&
                set_if_there(&setting, "cursor", buffer_slice(&initial->cursor)) &&
                (!limit || setting_uint(&setting, limit, initial->page_size)) && setting_done(&setting);
    return done ? setting.data : NULL;
}

static struct slice text_of(const struct field *field, const void *data, struct arena *arena)
{
    const char *place = (const char *)data + field->offset;
    struct slice text = {0};
    uint64_t number;
    if (field->type == FIELD_LEASE) {
        memcpy(&number, place, sizeof number);
        if (number) text = arena_printf(arena, "L%llx", (unsigned long long)number);
    } else {
        memcpy(&text, place, sizeof text);
    }
    return text;
}

static void put_buffer(struct buffer *buffer, struct slice text)
{
    buffer->size = 0;
    buffer_add_slice(buffer, text);
}

/* Returns false if it stopped early. The cursor is then at the last item that it has shown. */
static bool show_items(struct watches *watches, struct watcher *watcher, const struct list_of_objects *list,
                       const struct field *items, struct list all)
{
    struct initial *initial = watcher->initial;
    const struct field *name = record_field(items->record, list->part);
    if (!name) name = &items->record->fields[0];
    for (size_t i = 0; i < all.count; i++) {
        const char *item = (const char *)all.items + i * items->record->size;
        struct slice text = text_of(name, item, &watches->arena);
        struct buffer path = {0};
        buffer_add_slice(&path, list->parent);
        buffer_add_slice(&path, text);
        bool shown = !watch_scope_holds(&initial->scope, buffer_slice(&path)) ||
                     show(watches, watcher, buffer_slice(&path), list, text);
        buffer_free(&path);
        if (!shown) {
            initial->page_size = i + 1;
            return false;
        }
        initial->begun = true;
        put_buffer(&initial->cursor, text);
        initial->number = name->type == FIELD_LEASE ? lease_from_text(text) : 0;
    }
    initial->page_size = initial->page_size < PAGE ? initial->page_size + 1 : PAGE;
    return true;
}

/* True when the list goes on. */
static bool show_page(struct watches *watches, struct watcher *watcher, const struct list_of_objects *list)
{
    struct initial *initial = watcher->initial;
    const void *args = page_arguments(watches, initial, list);
    const struct field *items = operation_items(list->list);
    if (!args || !items) return false;
    const struct answer *answer = query(watches, watcher, list->list, args);
    if (answer->outcome != OUTCOME_OK || answer->shape != list->list->result) return false;
    struct list all;
    memcpy(&all, (const char *)answer->data + items->offset, sizeof all);
    const struct field *cursor = record_field(answer->shape, SLICE("cursor"));
    struct slice next = cursor ? text_of(cursor, answer->data, &watches->arena) : (struct slice){0};
    if (!show_items(watches, watcher, list, items, all)) return true;
    initial->begun = true;
    put_buffer(&initial->cursor, next);
    initial->number = next.size && cursor->type == FIELD_LEASE ? lease_from_text(next) : 0;
    return next.size != 0;
}

/* --- events of what was shown already --- */

/* What is below an object is shown with it, as far as it is shown at all. */
static bool is_below(const struct operation *get, struct slice name, struct slice shown)
{
    bool prefixed = get->object[strlen(get->object) - 1] == '*';
    return prefixed && shown.size && name.size > shown.size && slice_starts_with(name, shown) &&
           name.data[shown.size] == '/';
}

bool initial_has_shown(const struct initial *initial, struct slice path)
{
    struct list_of_objects list = {0};
    size_t position;
    if (!list_of(&initial->scope, path, &list, &position)) return true;
    if (list.owner.size) return true; /* what is still to come is shown as it is then */
    if (position != initial->position) return position < initial->position;
    struct slice name = slice_skip(path, list.parent.size);
    uint64_t number = lease_from_text(name);
    if (!initial->begun) return false;
    if (initial->number) return number && number <= initial->number;
    struct slice shown = buffer_slice(&initial->cursor);
    return slice_compare(name, shown) <= 0 || is_below(list.get, name, shown);
}

/* --- steps --- */

static void finish(struct watches *watches, struct watcher *watcher)
{
    uint64_t applied = watches->view.applied;
    struct buffer text = {0};
    stream_control("bookmark", applied, true, (struct slice){0}, watcher->form, &text);
    struct chunk *chunk = chunk_take(&text);
    send_chunk(watches, watcher, chunk, false);
    chunk_release(chunk);
    watcher->resume_revision = applied;
    initial_free(watcher->initial);
    watcher->initial = NULL;
    watch_memory_done(watches, watcher);
    watcher_enter(watches, watcher, WATCHER_LIVE);
}

static bool show_alone(struct watches *watches, struct watcher *watcher)
{
    struct slice path = watcher->initial->scope.path;
    struct list_of_objects list;
    size_t position;
    return !list_of(&watcher->initial->scope, path, &list, &position) ||
           show(watches, watcher, path, &list, slice_skip(path, list.parent.size));
}

static bool is_wanted(const struct initial *initial, struct slice parent)
{
    return slice_starts_with(parent, initial->scope.path) || slice_starts_with(initial->scope.path, parent);
}

bool initial_is_suspended(const struct watches *watches, const struct watch_scope *scope)
{
    struct list_of_objects list;
    size_t position;
    if (!watches->view.suspended || !watches->view.suspended->count) return false;
    if (!scope->prefix)
        return list_of(scope, scope->path, &list, &position) && watches_suspend(watches, list.get);
    for (position = 0; list_at(position, scope, &list); position++)
        if (is_wanted(&(struct initial){.scope = *scope}, list.parent) &&
            (watches_suspend(watches, list.list) || watches_suspend(watches, list.get)))
            return true;
    return false;
}

/* The next piece of what this watcher is to be shown. */
static void step(struct watches *watches, struct watcher *watcher)
{
    struct initial *initial = watcher->initial;
    uint64_t floor = events_floor(watches->view.rows);
    if (initial->seen < floor) {
        watcher_reset(watches, watcher, floor);
        return;
    }
    if (!initial_catch_up(watches, watcher)) return;
    if (!initial->scope.prefix) {
        if (show_alone(watches, watcher)) finish(watches, watcher);
        return;
    }
    struct list_of_objects list;
    bool more = list_at(initial->position, &initial->scope, &list);
    if (!more) {
        finish(watches, watcher);
        return;
    }
    bool goes_on = is_wanted(initial, list.parent) && show_page(watches, watcher, &list);
    if (goes_on) return;
    initial->position++;
    initial->begun = false;
    initial->number = 0;
    initial->cursor.size = 0;
}

void initial_step(struct watches *watches)
{
    const struct watcher_chain *head = &watches->states[WATCHER_INITIAL];
    uint64_t until_ms = boottime_ms() + WATCH_STEP_MS;
    for (size_t i = 0; i < STEPS_PER_TURN && head->first; i++) {
        struct watcher *watcher = head->first;
        bool room = watcher_has_room(watcher);
        watcher_enter(watches, watcher,
                      room ? WATCHER_INITIAL : WATCHER_BLOCKED); /* to the end of the line */
        if (room) step(watches, watcher);
        arena_reset(&watches->arena);
        if (boottime_ms() >= until_ms) break;
    }
}
