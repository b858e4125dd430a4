#include "coord/object/simple_object.h"

#include "base/check.h"
#include "coord/grant/blocked_request.h"
#include "coord/background/due.h"

enum { LISTED_BYTES = 512 * 1024 /* A page ends after the row that exceeds this size. */ };

static const struct field name_fields[] = {SIMPLE_NAME_ARG(1, simple_name_args)};
const struct record simple_name_record = RECORD("small_name", simple_name_args, name_fields);
const struct record simple_list_record = PAGE_ARGS("small_list_args");

static void set_defaults(const struct record *record, void *object)
{
    memset(object, 0, record->size);
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (field->initial) memcpy((char *)object + field->offset, &field->initial, sizeof field->initial);
    }
}

bool simple_load(struct apply *apply, const struct simple_kind *kind, struct slice name, void *object)
{
    struct key key = key_with(kind->row, name);
    bool exists = row_get(apply, key_slice(&key), kind->record, object);
    if (!exists) set_defaults(kind->record, object);
    ((struct simple_object *)object)->name = name;
    if (kind->refresh) kind->refresh(apply, object);
    return exists;
}

bool simple_load_live(struct apply *apply, const struct simple_kind *kind, struct slice name, void *object)
{
    const struct simple_object *header = object;
    bool exists = simple_load(apply, kind, name, object);
    if (!due_has_passed(apply, header->expires_ms)) return exists;
    kind->primitive->timer(apply, header->expires_ms, name);
    return simple_load(apply, kind, name, object);
}

bool simple_view(struct apply *apply, const struct simple_kind *kind, struct slice name, void *object)
{
    struct simple_object *header = object;
    if (!simple_load(apply, kind, name, object)) return false;
    if (kind->preview) kind->preview(apply, object);
    if (!due_has_passed(apply, header->expires_ms)) return true;
    set_defaults(kind->record, object);
    header->name = name;
    return false;
}

bool simple_satisfies(struct apply *apply, const struct simple_kind *kind, struct slice name,
                      bool (*holds)(const void *object))
{
    void *object = arena_alloc(apply->arena, kind->record->size);
    simple_load(apply, kind, name, object);
    return holds(object);
}

const void *simple_copy(struct apply *apply, const struct simple_kind *kind, const void *object)
{
    return arena_copy(apply->arena, slice_of(object, kind->record->size)).data;
}

struct slice simple_path(struct apply *apply, const struct simple_kind *kind, struct slice tag)
{
    struct slice name = slice_take_until(&tag, 0);
    return arena_printf(apply->arena, "%s%.*s", kind->parent, SLICE_ARGS(name));
}

static void emit(struct apply *apply, const struct simple_kind *kind, const void *object, unsigned event)
{
    struct slice path = simple_path(apply, kind, ((const struct simple_object *)object)->name);
    event_add(apply, kind->primitive, (uint8_t)event, path, simple_copy(apply, kind, object), 0);
}

void simple_save(struct apply *apply, const struct simple_kind *kind, void *object, unsigned event)
{
    struct simple_object *header = object;
    struct key key = key_with(kind->row, header->name);
    header->revision = apply->index;
    /* The row is also new if the object was evicted after it was loaded. */
    bool is_new = row_put(apply, key_slice(&key), kind->record, object);
    if (kind->kept && is_new)
        object_keep(apply, kind->kept, header->name);
    else if (kind->kept && kind->kept->idle(apply, header->name))
        object_forget_surplus(apply, kind->kept);
    if (event) emit(apply, kind, object, event);
}

void simple_delete(struct apply *apply, const struct simple_kind *kind, void *object, unsigned event)
{
    const struct simple_object *header = object;
    struct key key = key_with(kind->row, header->name);
    if (header->expires_ms) timer_clear(apply, header->expires_ms, kind->primitive->code, header->name);
    if (row_delete(apply, key_slice(&key))) emit(apply, kind, object, event);
}

void simple_set_ttl(struct apply *apply, const struct simple_kind *kind, void *object, uint64_t ttl_ms)
{
    struct simple_object *header = object;
    timer_move(apply, &header->expires_ms, ttl_ms ? apply->time_ms + ttl_ms : 0, kind->primitive->code,
               header->name);
}

void simple_expire(struct apply *apply, const struct simple_kind *kind, struct slice name, uint64_t at_ms,
                   unsigned event)
{
    struct simple_object *object = arena_alloc(apply->arena, kind->record->size);
    CHECK(simple_load(apply, kind, name, object) && object->expires_ms == at_ms);
    simple_delete(apply, kind, object, event);
}

void simple_answer(struct apply *apply, const struct simple_kind *kind, enum outcome outcome,
                   const void *object)
{
    apply_answer(apply, outcome, kind->record, simple_copy(apply, kind, object));
}

static struct key attachment_tag(struct slice name, struct slice id)
{
    struct key key = {.size = 0};
    key_bytes(&key, name);
    if (id.size) key_byte(&key, 0);
    key_bytes(&key, id);
    return key;
}

void simple_attach(struct apply *apply, const struct simple_kind *kind, struct slice name, struct slice id,
                   uint64_t lease)
{
    struct key tag = attachment_tag(name, id);
    lease_attach(apply, lease, kind->primitive->code, key_slice(&tag));
}

void simple_detach(struct apply *apply, const struct simple_kind *kind, struct slice name, struct slice id,
                   uint64_t lease)
{
    struct key tag = attachment_tag(name, id);
    lease_detach(apply, lease, kind->primitive->code, key_slice(&tag));
}

bool simple_wait_or_reject(struct apply *apply, const struct simple_kind *kind,
                           const struct operation *operation, const void *args, enum outcome refusal,
                           const void *object)
{
    return blocked_request_wait(apply, operation, ((const struct simple_object *)object)->name, args, refusal,
                                simple_copy(apply, kind, object));
}

void simple_get(struct apply *apply, const struct simple_kind *kind, const void *arguments)
{
    const struct simple_name_args *args = arguments;
    void *object = arena_alloc(apply->arena, kind->record->size);
    simple_view(apply, kind, args->name, object);
    apply_answer(apply, OUTCOME_OK, kind->record, object);
}

void simple_list(struct apply *apply, const struct simple_kind *kind, const void *args)
{
    size_t size = kind->record->size, bytes = 0;
    struct page *page = page_new(apply, args, key_of(kind->row), size);
    struct slice name, row;
    while (page_next(page, &name)) {
        struct key key = key_with(kind->row, name);
        CHECK(rows_get(apply->rows, key_slice(&key), &row));
        bytes += row.size;
        if (simple_view(apply, kind, name, (char *)page->items.items + page->items.count * size))
            page->items.count++;
        if (bytes > LISTED_BYTES) page->limit = page->items.count;
    }
    apply_answer(apply, OUTCOME_OK, kind->list, page);
}

static bool is_attached(struct rows *rows, const struct simple_kind *kind, uint64_t lease, struct slice name)
{
    struct key key = key_tagged(KEY_ATTACHMENT, lease, kind->primitive->code, name);
    return rows_has(rows, key_slice(&key));
}

static bool has_timer(struct rows *rows, const struct simple_kind *kind, const struct simple_object *object)
{
    struct key key = key_tagged(KEY_TIMER, object->expires_ms, kind->primitive->code, object->name);
    return rows_has(rows, key_slice(&key));
}

void simple_check(struct rows *rows, struct arena *arena, const struct simple_kind *kind)
{
    struct apply apply;
    struct key from = key_of(kind->row);
    struct slice name;
    uint64_t count = 0;
    struct simple_object *object = arena_alloc(arena, kind->record->size);
    apply_begin(&apply, rows, arena, UINT64_MAX, 0, 0);
    for (; object_next(&apply, &from, &name); count++) {
        CHECK(simple_load(&apply, kind, name, object) && object->revision);
        CHECK(!object->expires_ms || has_timer(rows, kind, object));
        uint64_t lease = record_number(kind->record, object, "lease");
        CHECK(!lease || is_attached(rows, kind, lease, name));
        if (kind->check) kind->check(object);
    }
    if (kind->kept) object_check_kept(rows, kind->kept, count);
}
