/* Records: C structs described by tables, and the one codec that walks those tables. Arguments, results and
 * rows are all records.
 *
 * From one table come the binary form (log and rows), JSON out, the setting of a field from text (query
 * parameters, scripts, configuration), the OpenAPI schema and the random generators of the tests.
 *
 * Binary form: for each field that is not zero or empty, in the order of their numbers,
 *     varint(number << 1 | sized)  then  varint(value)                 numbers, booleans, choices, leases,
 * times or    varint(size) + size bytes     text, JSON, bytes, records, lists A list of records or texts is
 * varint(size) + bytes for each item; a list of leases is varints. Absent fields decode as zero, so a table
 * may grow; a number is never reused. Decoding is strict: unknown or out-of-order numbers, overlong varints,
 * bad sizes fail. */
#ifndef COORDD_COORD_CODEC_RECORD_H
#define COORDD_COORD_CODEC_RECORD_H

#include "base/arena.h"
#include "base/json.h"

enum field_type {
    /* uint64_t in the struct: */
    FIELD_UINT,      /* JSON: an integer below 2^53 */
    FIELD_DURATION,  /* ms; in: as people write it (time_text.h); out: an integer (name it ..._ms) */
    FIELD_TIME,      /* ms since 1970; in: as people write it; out: RFC 3339, 0: null */
    FIELD_LEASE,     /* a lease's id; "L" and lower-case hex; 0: null */
    FIELD_REMAINING, /* results only: a lease's id, replaced by the ms it has left when the answer leaves
                        (record_copy); RECORD_UNKNOWN: null, in stale answers of a node that does not lead */
    FIELD_CHOICE, /* 1-based position in `choices`; 0: none, null. With `false_or_true`: a boolean that need
                     not be given */
    /* bool: */
    FIELD_BOOL,
    /* struct slice: */
    FIELD_TEXT,  /* UTF-8 without control characters */
    FIELD_NAME,  /* the same, at least 1 byte: what stands in a path */
    FIELD_CRON,  /* a cron pattern (cron.h) */
    FIELD_ZONE,  /* a time zone, as zone.h stores it; empty: UTC; out: the name, or the rule */
    FIELD_JSON,  /* the text of one JSON value, on one line; from a query parameter: that text as a JSON
                  * string; empty: null
                  */
    FIELD_BYTES, /* any bytes. JSON: a string when they are UTF-8 without U+0000, else {"base64":"..."}; both
                    are taken */
    /* struct list: */
    FIELD_TEXTS,      /* items: struct slice */
    FIELD_LEASES,     /* items: uint64_t */
    FIELD_LIST,       /* items: structs of `record` */
    FIELD_OPERATIONS, /* items: struct operation_item (operation.h); JSON:
                         {"op":"lock.release","name":"x",...} */
    FIELD_RESULTS,    /* results only; items: struct operation_result (operation.h) */
    /* const void *: */
    FIELD_RECORD, /* a struct of `record`, or NULL */
};

extern const char *const false_or_true[];
#define RECORD_UNKNOWN UINT64_MAX
#define FIELD_TIME_MAX 253402300799999ull /* the end of the year 9999: RFC 3339 has no later one */
/* Behind the name of a field, when it was given something else. */
#define FIELD_UINT_WANTED "must be an integer from 0 to 2^53 - 1"
#define FIELD_SIGNED_WANTED "must be an integer from -(2^53 - 1) to 2^53 - 1"
#define FIELD_SIGNED_MAX (((int64_t)1 << 53) - 1)
#define FIELD_SIGNED_MIN (-FIELD_SIGNED_MAX)
#define FIELD_BOOL_WANTED "must be true or false"
#define FIELD_DURATION_WANTED                                                                                \
    "must be a duration such as 30s, 1500ms, 1m30s, 2h, 7d, PT30S, or an integer of milliseconds"
#define FIELD_TIME_WANTED                                                                                    \
    "must be a time with Z or an offset, such as 2026-12-24T08:00:00Z or 2026-12-24T08:00:00+01:00, or a "   \
    "Unix time"

enum field_flag {
    FIELD_REQUIRED = 1,   /* must be given */
    FIELD_NULL = 2,       /* out: null instead of 0 or "" */
    FIELD_HIDDEN = 4,     /* in rows only: never in JSON, never settable */
    FIELD_LINES = 8,      /* TEXT: may have several lines, and tabs */
    FIELD_CHANGES = 32,   /* UINT, HIDDEN: see FIELD_GIVEN */
    FIELD_WALL_TIME = 16, /* TIME: a time of day; else one of entries, shown as the time of day (daytime.h) */
    FIELD_EACH = 64, /* LIST, LEASES: an item that cannot be read does not refuse the others. The struct of a
                        LIST begins with a struct slice: what is wrong with it; such a lease is 0 */
    FIELD_SECRET = 128, /* BYTES of arguments, HIDDEN: the digest of what the node makes for the request. TEXT
                           of its result: that, which is nowhere else */
    FIELD_AGREES = 256, /* of a record's fields with it, those given are all 0 or false, or none of them is;
                           unless a CHOICE with it is given, which says what counts */
    FIELD_EITHER = 1024, /* NAME: one of the fields with it must be given, and no other */
    FIELD_SIGNED = 512   /* UINT: an int64_t in the struct, FIELD_SIGNED_MIN to FIELD_SIGNED_MAX */
};

struct list {
    void *items;
    size_t count;
};

struct record;
struct primitive;
struct operation;

struct field {
    uint8_t number;
    uint8_t type;
    uint16_t flags;
    uint8_t level; /* which the cluster must have for it (level.h); 0: always there */
    uint16_t offset;
    const char *name;
    uint64_t min,
        max; /* numbers: the value; text, JSON: bytes; lists: items. max 0: no limit but the type's own */
    uint64_t max_first;         /* numbers, texts: what max is below the level that raised it; 0: the same */
    uint8_t max_level;          /* that level */
    uint64_t initial;           /* numbers and choices: the value when not given */
    const char *const *choices; /* NULL-terminated */
    const struct record *record;
    const struct primitive *const *among; /* OPERATIONS, RESULTS: of these primitives */
    const char *shown;                    /* a setting: how GET calls it; NULL: the same */
    const char *about;                    /* one phrase for the OpenAPI document */
};

/* FIELD(7, UINT, row, total_ms, "total", .max = 9): the name, and what else there is to say of it. */
#define FIELD(place, kind, structure, member, ...)                                                           \
    {                                                                                                        \
        .number = (place), .type = FIELD_##kind, .offset = offsetof(struct structure, member),               \
        .name = __VA_ARGS__                                                                                  \
    }

struct record {
    const char *name; /* schema name in the OpenAPI document */
    size_t size;
    const struct field *fields; /* numbers rise */
    size_t field_count;         /* at most 64 */
};

#define FIELDS(array) (array), sizeof(array) / sizeof *(array)
#define RECORD(name, structure, fields)                                                                      \
    {                                                                                                        \
        (name), sizeof(struct structure), FIELDS(fields)                                                     \
    }

/* Settings: one table for what sets all of them anew (RECORD_ALL), and for changes to what there is. Of
 * changes the last field says which others were given, a bit for each by its number; null is given too, and
 * means the initial value; and only the first one, a name, is required. */
#define FIELD_GIVEN(place, structure)                                                                        \
    FIELD(place, UINT, structure, given, "given", .flags = FIELD_HIDDEN | FIELD_CHANGES, .level = 3)
#define RECORD_ALL(name, structure, fields)                                                                  \
    {                                                                                                        \
        (name), sizeof(struct structure), (fields), sizeof(fields) / sizeof *(fields)-1                      \
    }
/* That field; NULL: these are no changes. */
static inline const struct field *record_changes(const struct record *record)
{
    const struct field *last = record->field_count ? &record->fields[record->field_count - 1] : NULL;
    return last && (last->flags & FIELD_CHANGES) ? last : NULL;
}
static inline bool record_requires(const struct record *record, const struct field *field)
{
    return (field->flags & FIELD_REQUIRED) && (field == record->fields || !record_changes(record));
}
/* What was not given becomes what it is in `from`, a struct of the same kind. */
void record_complete(const struct record *changes, void *data, const void *from);

void record_encode(const struct record *record, const void *data, struct buffer *out);
/* Without the fields that came with a later level, and as that level has them: JSON is kept as it was written
 * since level 3; before, it had its shortest form. RECORD_ALIKE is for comparing what was asked at different
 * levels: JSON has that form, and fields that came since say nothing by their initial value. */
#define RECORD_ALIKE (UINT64_MAX - 1)
void record_encode_at(const struct record *record, const void *data, uint64_t level, struct buffer *out);
/* The same behind its size, a varint. */
void record_encode_sized(const struct record *record, const void *data, uint64_t level, struct buffer *out);
/* The level that what is set in it needs; 0: any. */
uint64_t record_level(const struct record *record, const void *data);
size_t record_item_size(const struct field *field); /* of a list */
/* `data` is zeroed first; slices point into `from`, lists go into the arena. */
bool record_decode(const struct record *record, void *data, struct slice from, struct arena *arena);
/* Some numbers of an encoded record, by the numbers of their fields, which rise; 0: it has none. Nothing else
 * of it is looked at. False: it cannot be read. */
bool record_numbers(struct slice from, const uint8_t *fields, uint64_t *numbers, size_t count);
/* Members only, without the braces: the caller may add its own. */
void record_json_members(const struct record *record, const void *data, struct json *json);
void record_json(const struct record *record, const void *data, struct json *json);

/* A deep copy in the arena. `remaining` gives the ms left of a lease for FIELD_REMAINING (NULL: the field
 * becomes 0). */
typedef uint64_t record_remaining(void *context, uint64_t lease);
void *record_copy(const struct record *record, const void *data, struct arena *arena,
                  record_remaining *remaining, void *context);

const struct field *record_field(const struct record *record,
                                 struct slice name); /* NULL: no such; hidden ones are not found */
/* Numeric value of the field of that name, 0 when there is none: how headers find "token" in any result. */
uint64_t record_number(const struct record *record, const void *data, const char *name);

/* Setting arguments. `given` has a bit per field position; a field set twice is refused. On false,
 * `complaint` is a sentence that names the field and what is allowed, in the arena. */
struct setting {
    const struct record *record;
    void *data;
    struct arena *arena;
    uint64_t given;
    struct slice complaint;
};
bool setting_text(struct setting *setting, const struct field *field,
                  struct slice text); /* any type but lists of records and records */
bool setting_uint(struct setting *setting, const struct field *field,
                  uint64_t value); /* UINT, DURATION, TIME */
bool setting_bool(struct setting *setting, const struct field *field, bool value);
bool setting_bytes(struct setting *setting, const struct field *field, struct slice bytes);
bool setting_null(struct setting *setting,
                  const struct field *field); /* not given, unless these are changes */
bool setting_json(struct setting *setting, const struct field *field, struct slice compact_json);
/* TEXTS and LEASES: one call an item; LIST: each gives a zeroed struct to fill through a setting of its own,
 * NULL when there are too many. */
bool setting_item(struct setting *setting, const struct field *field, struct slice text);
void *setting_record(struct setting *setting, const struct field *field);
/* OPERATIONS: adds one by its name; gives its zeroed arguments to fill through a setting of their own. NULL:
 * there is no such, it may not stand there, or there are too many. */
void *setting_operation(struct setting *setting, const struct field *field, struct slice name,
                        const struct operation **operation);
/* Fills in the initial values and refuses when a required field is missing. Call once, last (for every nested
 * setting too). */
bool setting_done(struct setting *setting);
/* The first field that must be given, and was not. */
const struct field *setting_missing(struct setting *setting);

/* "L" and hex -> id; 0 when it is not one. */
uint64_t lease_from_text(struct slice text);

#endif
