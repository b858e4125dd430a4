/* A framework for simple primitives, which fit in one file and describe each object with one record. That
 * record serves as the stored row, as the response of reads, lists and commands, as the details of error
 * responses, and as the data of events. Fields that only the row needs are marked FIELD_HIDDEN. counter.c
 * is the shortest example. */
#ifndef COORDD_COORD_PRIMITIVE_SIMPLE_OBJECT_H
#define COORDD_COORD_PRIMITIVE_SIMPLE_OBJECT_H

#include "coord/event.h"
#include "coord/store/key.h"
#include "coord/lease/lease.h"
#include "coord/object/object.h"
#include "coord/object/page.h"

struct simple_object { /* The first member of every object's struct. */
    struct slice name;
    uint64_t revision;   /* the revision of the last change; 0 if the object does not exist */
    uint64_t expires_ms; /* the time at which its TTL ends; 0 if it has none */
};
#define SIMPLE_NAME(place, phrase) FIELD(place, NAME, simple_object, name, "name", .about = (phrase))
#define SIMPLE_REVISION(place)                                                                               \
    FIELD(place, UINT, simple_object, revision, "revision",                                                  \
          .about = "Revision of the last change; 0 if the object does not exist.")
#define SIMPLE_EXPIRES(place)                                                                                \
    FIELD(place, TIME, simple_object, expires_ms, "expires", .level = 5,                                     \
          .about = "Time at which the object is deleted automatically; null if it has no TTL.")

struct simple_kind {
    const struct primitive *primitive;
    const struct record *record, *list; /* the records of one object and of a page of objects */
    const char *parent;                 /* the path prefix, such as "/counters/" */
    enum key_kind row;
    const struct object_kind *kept; /* the eviction rule from SIMPLE_KEPT; NULL disables eviction */
    /* Brings the time-dependent fields of an object up to date whenever it is loaded. It may be NULL. */
    void (*refresh)(const struct apply *apply, void *object);
    void (*check)(const void *object); /* Aborts if the object violates an invariant. It may be NULL. */
    /* For simple_view: changes a copy as its timer will, if that is due. It may be NULL. */
    void (*preview)(struct apply *apply, void *object);
};

/* Loads an object. If it does not exist, returns false and initializes it with its name and default
 * values. */
bool simple_load(struct apply *apply, const struct simple_kind *kind, struct slice name, void *object);
/* Like simple_load, for a command on an object with a TTL. It first deletes the object if that has expired. */
bool simple_load_live(struct apply *apply, const struct simple_kind *kind, struct slice name, void *object);
/* Like simple_load, for a query. It shows the object as it will be after a timer that is due. */
bool simple_view(struct apply *apply, const struct simple_kind *kind, struct slice name, void *object);
/* Stores the object with the current log index as its revision, and emits `event` unless it is 0. */
void simple_save(struct apply *apply, const struct simple_kind *kind, void *object, unsigned event);
/* Deletes the object. If it existed, emits `event` with the object's last state. */
void simple_delete(struct apply *apply, const struct simple_kind *kind, void *object, unsigned event);
/* Restarts the object's TTL, or removes it if `ttl_ms` is 0. The caller must then save the object. The record
 * needs SIMPLE_EXPIRES, and the primitive's `timer` must call simple_expire. Each object has at most one
 * timer, whose tag is the name. */
void simple_set_ttl(struct apply *apply, const struct simple_kind *kind, void *object, uint64_t ttl_ms);
/* Deletes the object whose timer is due, and emits `event` with its last state. */
void simple_expire(struct apply *apply, const struct simple_kind *kind, struct slice name, uint64_t at_ms,
                   unsigned event);
/* Loads the named object and returns whether it satisfies the predicate `holds`. */
bool simple_satisfies(struct apply *apply, const struct simple_kind *kind, struct slice name,
                      bool (*holds)(const void *object));
/* Responds with a copy of the object, so later changes do not affect the response. */
void simple_answer(struct apply *apply, const struct simple_kind *kind, enum outcome outcome,
                   const void *object);
const void *simple_copy(struct apply *apply, const struct simple_kind *kind, const void *object);

/* Blocks the request and returns true if the request may wait. Otherwise responds with `refusal` and the
 * object, and returns false. See blocked_request_wait. */
bool simple_wait_or_reject(struct apply *apply, const struct simple_kind *kind,
                           const struct operation *operation, const void *args, enum outcome refusal,
                           const void *object);

/* Attaches the object to a lease or, if `id` is not empty, the part of the object that has this ID. When
 * the lease ends, the primitive's `lease_ended` receives a tag that is the name, followed by a zero byte
 * and the ID if there is one. */
void simple_attach(struct apply *apply, const struct simple_kind *kind, struct slice name, struct slice id,
                   uint64_t lease);
void simple_detach(struct apply *apply, const struct simple_kind *kind, struct slice name, struct slice id,
                   uint64_t lease);

/* A primitive uses these two macros after it has defined its record. The optional SIMPLE_KEPT defines
 * `kept`, which evicts objects that satisfy `idle` when there are more than `most` objects. SIMPLE_KIND
 * defines `kind` and `list_record`:
 *     SIMPLE_KIND(counter, "/counters/", "counters", counter_record, KEY_COUNTER, .kept = ...) */
#define SIMPLE_KEPT(row_kind, list_kind, most, idle)                                                         \
    static const struct simple_kind kind;                                                                    \
    static bool is_evictable(struct apply *apply, struct slice name)                                         \
    {                                                                                                        \
        return simple_satisfies(apply, &kind, name, idle);                                                   \
    }                                                                                                        \
    static const struct object_kind kept = {(row_kind), (list_kind), (most), is_evictable}
#define SIMPLE_KIND(called, parent_path, label, listed, row_kind, ...)                                       \
    static const struct field list_fields[] = {                                                              \
        PAGE_FIELDS(label, listed, "The objects on this page, in name order.")};                             \
    static const struct record list_record = RECORD(#called "_list", page, list_fields);                     \
    static const struct simple_kind kind = {&called##_primitive, &called##_record, &list_record,             \
                                            (parent_path),       (row_kind),       __VA_ARGS__}

/* The arguments of operations that take only a name. */
struct simple_name_args {
    struct slice name;
};
extern const struct record simple_name_record, simple_list_record;
#define SIMPLE_NAME_ARG(place, structure)                                                                    \
    FIELD(place, NAME, structure, name, "name", .flags = FIELD_REQUIRED, .max = 255,                         \
          .about = "Name of the object.")
/* The arguments of operations that grant something on a lease (see object_lease_admits) or that can wait. */
#define SIMPLE_TTL_ARG(place, structure)                                                                     \
    FIELD(place, DURATION, structure, ttl_ms, "ttl", .min = LEASE_TTL_MIN_MS, .max = LEASE_TTL_MAX_MS,       \
          .about = "TTL of the lease that coordd creates for this request; 30 seconds if omitted. Cannot "   \
                   "be combined with `lease`.")
#define SIMPLE_LEASE_ARG(place, structure)                                                                   \
    FIELD(place, LEASE, structure, lease, "lease",                                                           \
          .about = "An existing lease to use instead of creating a new one.")
#define SIMPLE_WAIT_ARG(place, structure, phrase)                                                            \
    FIELD(place, DURATION, structure, wait_ms, "wait", .max = 600000, .about = (phrase))
/* The argument for simple_set_ttl. */
#define SIMPLE_DURATION_MAX_MS (10 * 366ull * 24 * 3600 * 1000)
#define SIMPLE_OBJECT_TTL_ARG(place, structure, phrase)                                                      \
    FIELD(place, DURATION, structure, ttl_ms, "ttl", .level = 5, .min = 1, .max = SIMPLE_DURATION_MAX_MS,    \
          .about = (phrase))

void simple_get(struct apply *apply, const struct simple_kind *kind, const void *args);
void simple_list(struct apply *apply, const struct simple_kind *kind, const void *args);
/* Returns the API path of an object, given its name or the tag of one of its attachments. */
struct slice simple_path(struct apply *apply, const struct simple_kind *kind, struct slice tag);
/* Checks the invariants of every object of the kind. An object whose `lease` field is set must be attached
 * to that lease with its name as the tag, and an object with a TTL must have a timer. */
void simple_check(struct rows *rows, struct arena *arena, const struct simple_kind *kind);
/* Defines the callbacks `get`, `list`, `path` and `check`, which bind the functions above to the file's
 * `kind`. */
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

/* Declares a command in the table of operations:
 *     SIMPLE_COMMAND(260, "counter.add", MAY_USE, "POST", "/counters/{name}", "/add", counter_record, ...) */
#define SIMPLE_COMMAND(...) SIMPLE_COMMAND_SINCE(3, __VA_ARGS__)
/* Like SIMPLE_COMMAND, for a command that requires the cluster feature level `since`. */
#define SIMPLE_COMMAND_SINCE(since, place, called, verb, how, object_path, rest, shape, ...)                 \
    {                                                                                                        \
        .code = (place), .name = (called), .may = (verb), .on = (object_path), .method = (how),              \
        .path = "/v1" object_path rest, .kind = OPERATION_COMMAND, .level = (since), .result = &(shape),     \
        .refusal = &(shape), __VA_ARGS__                                                                     \
    }
/* SIMPLE_GET and SIMPLE_LIST declare the queries for one object and for a page of objects:
 *     SIMPLE_GET(263, "counter.get", "/counters/{name}", counter_record, ...) */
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

/* Initializes the struct primitive of a file that defines the arrays `operations` and `events`. */
#define SIMPLE_PRIMITIVE(called, number, ...)                                                                \
    {                                                                                                        \
        .name = (called), .code = (number), .operations = operations,                                        \
        .operation_count = sizeof operations / sizeof *operations, .events = events,                         \
        .event_count = sizeof events / sizeof *events, .path = path, .check = check, __VA_ARGS__             \
    }

extern const struct primitive once_primitive, counter_primitive, latch_primitive, barrier_primitive;
extern const struct primitive limit_primitive, breaker_primitive, commit_primitive;

#endif
