/* Small primitives: each is one file, and each of its objects is one record. That is the row, what GET and
 * lists show, what operations answer and refusals tell, and the data of events; what only the row has is a
 * hidden field. */
#ifndef COORDD_COORD_PRIMITIVE_SIMPLE_OBJECT_H
#define COORDD_COORD_PRIMITIVE_SIMPLE_OBJECT_H

#include "coord/event.h"
#include "coord/store/key.h"
#include "coord/primitive/lease/lease.h"
#include "coord/primitive/object.h"
#include "coord/primitive/page.h"

struct simple_object { /* every object begins with it */
    struct slice name;
    uint64_t revision; /* of its last change; 0: there is no such object */
};
#define SIMPLE_NAME(place, phrase) FIELD(place, NAME, simple_object, name, "name", .about = phrase)
#define SIMPLE_REVISION(place)                                                                               \
    FIELD(place, UINT, simple_object, revision, "revision", .about = "of its last change; 0: there was none")

struct simple_kind {
    const struct primitive *primitive;
    const struct record *record, *list; /* the object; a page of them */
    const char *parent;                 /* "/counters/" */
    enum key_kind row;
    const struct object_kind *kept; /* SIMPLE_KEPT: which are forgotten; NULL: none is */
    /* What changes with time alone is brought up to now, in each that is loaded. NULL: nothing does. */
    void (*look)(const struct apply *apply, void *object);
    void (*check)(const void *object); /* aborts when it breaks an invariant; NULL: it has none */
};

/* False: there is none, and the object has its name and the initial values of its fields. */
bool simple_load(struct apply *apply, const struct simple_kind *kind, struct slice name, void *object);
/* It has changed: its revision becomes the entry's, and `event` is told; 0: none. */
void simple_save(struct apply *apply, const struct simple_kind *kind, void *object, unsigned event);
/* The event tells of it as it was. */
void simple_delete(struct apply *apply, const struct simple_kind *kind, void *object, unsigned event);
/* Is it so of the object of that name? */
bool simple_is(struct apply *apply, const struct simple_kind *kind, struct slice name,
               bool (*holds)(const void *object));
/* As it is now. */
void simple_answer(struct apply *apply, const struct simple_kind *kind, enum outcome outcome,
                   const void *object);
const void *simple_copy(struct apply *apply, const struct simple_kind *kind, const void *object);

/* The same as a refusal, unless the request waits until it can be done: blocked_request_wait. */
bool simple_later(struct apply *apply, const struct simple_kind *kind, const struct operation *operation,
                  const void *args, enum outcome refusal, const void *object);

/* The object, or what it calls `id` if that is not empty, lives as long as the lease: `lease_ended` is told
 * of its name, and of a zero byte and the id. */
void simple_attach(struct apply *apply, const struct simple_kind *kind, struct slice name, struct slice id,
                   uint64_t lease);
void simple_detach(struct apply *apply, const struct simple_kind *kind, struct slice name, struct slice id,
                   uint64_t lease);

/* What a file says of its objects, behind their record: those that `idle` tells are forgotten when there are
 * too many; and SIMPLE_KIND(counter, "/counters/", "counters", counter_record, KEY_COUNTER, .kept = ...). */
#define SIMPLE_KEPT(row_kind, list_kind, most, idle)                                                         \
    static const struct simple_kind kind;                                                                    \
    static bool is_surplus(struct apply *apply, struct slice name)                                           \
    {                                                                                                        \
        return simple_is(apply, &kind, name, idle);                                                          \
    }                                                                                                        \
    static const struct object_kind kept = {(row_kind), (list_kind), (most), is_surplus}
#define SIMPLE_KIND(called, parent_path, label, listed, row_kind, ...)                                       \
    static const struct field list_fields[] = {PAGE_FIELDS(label, listed, "in the order of their names")};   \
    static const struct record list_record = RECORD(#called "_list", page, list_fields);                     \
    static const struct simple_kind kind = {&called##_primitive, &called##_record, &list_record,             \
                                            (parent_path),       (row_kind),       __VA_ARGS__}

/* For the rows of their tables. */
struct simple_name_args {
    struct slice name;
};
extern const struct record simple_name_record, simple_list_record;
#define SIMPLE_NAME_ARG(place, structure)                                                                    \
    FIELD(place, NAME, structure, name, "name", .flags = FIELD_REQUIRED, .max = 255, .about = "of the object")
/* What waits, and what lives as long as a lease (object_lease_admits), takes. */
#define SIMPLE_TTL_ARG(place, structure)                                                                     \
    FIELD(place, DURATION, structure, ttl_ms, "ttl", .min = LEASE_TTL_MIN_MS, .max = LEASE_TTL_MAX_MS,       \
          .about = "of a lease of its own (30s unless given); not with lease")
#define SIMPLE_LEASE_ARG(place, structure)                                                                   \
    FIELD(place, LEASE, structure, lease, "lease", .about = "a lease that lives already, to attach it to")
#define SIMPLE_WAIT_ARG(place, structure, phrase)                                                            \
    FIELD(place, DURATION, structure, wait_ms, "wait", .max = 600000, .about = phrase)

void simple_get(struct apply *apply, const struct simple_kind *kind, const void *args);
void simple_list(struct apply *apply, const struct simple_kind *kind, const void *args);
/* Of its name, or of what is attached to a lease. */
struct slice simple_path(struct apply *apply, const struct simple_kind *kind, struct slice tag);
/* Of the first one on: each is right, and attached to its `lease` as its name, if it has one. */
void simple_check(struct rows *rows, struct arena *arena, const struct simple_kind *kind);
/* The same as functions of a file whose objects are of `kind`, for its tables. */
#define SIMPLE_FUNCTIONS                                                                                     \
    static void get(struct apply *apply, const void *args)                                                   \
    {                                                                                                        \
        simple_get(apply, &kind, args);                                                                      \
    }                                                                                                        \
    static void list(struct apply *apply, const void *args)                                                  \
    {                                                                                                        \
        simple_list(apply, &kind, args);                                                                     \
    }                                                                                                        \
    static struct slice path(struct apply *apply, struct slice tag)                                          \
    {                                                                                                        \
        return simple_path(apply, &kind, tag);                                                               \
    }                                                                                                        \
    static void check(struct rows *rows, struct arena *arena)                                                \
    {                                                                                                        \
        simple_check(rows, arena, &kind);                                                                    \
    }

/* SIMPLE_COMMAND(260, "counter.add", MAY_USE, "POST", "/counters/{name}", "/add", counter_record, ...) */
#define SIMPLE_COMMAND(place, called, verb, how, object_path, rest, shape, ...)                              \
    {                                                                                                        \
        .code = (place), .name = (called), .may = (verb), .on = (object_path), .method = (how),              \
        .path = "/v1" object_path rest, .kind = OPERATION_COMMAND, .level = 3, .result = &(shape),           \
        .refusal = &(shape), __VA_ARGS__                                                                     \
    }
/* One of them, and all: SIMPLE_GET(263, "counter.get", "/counters/{name}", counter_record, ...) */
#define SIMPLE_GET(place, called, object_path, shape, ...)                                                   \
    {                                                                                                        \
        .code = (place), .name = (called), .may = MAY_READ, .on = (object_path), .method = "GET",            \
        .path = "/v1" object_path, .kind = OPERATION_QUERY, .level = 3, .result = &(shape),                  \
        .object = (object_path), __VA_ARGS__                                                                 \
    }
#define SIMPLE_LIST(place, called, parent_path, shape, ...)                                                  \
    {                                                                                                        \
        .code = (place), .name = (called), .may = MAY_LIST, .on = parent_path "/{prefix}*", .method = "GET", \
        .path = "/v1" parent_path, .kind = OPERATION_QUERY, .level = 3, .args = &simple_list_record,         \
        .result = &(shape), .apply = list, .object = parent_path "/{prefix}*", __VA_ARGS__                   \
    }

/* Of a file that has `operations` and `events`. */
#define SIMPLE_PRIMITIVE(called, number, ...)                                                                \
    {                                                                                                        \
        .name = (called), .code = (number), .operations = operations,                                        \
        .operation_count = sizeof operations / sizeof *operations, .events = events,                         \
        .event_count = sizeof events / sizeof *events, .path = path, .check = check, __VA_ARGS__             \
    }

extern const struct primitive once_primitive, counter_primitive, latch_primitive, barrier_primitive;
extern const struct primitive limit_primitive, breaker_primitive, commit_primitive;

#endif
