/* A record is a C struct that is described by a table of fields. The arguments and results of operations
 * and the rows of the state store are all records.
 *
 * One table drives the binary encoding (for the log and the rows), the JSON output, the parsing of input
 * (query parameters, scripts, configuration), the OpenAPI schema and the random generators of the tests.
 *
 * The binary encoding resembles Protocol Buffers. Every field that is not zero or empty is written in the
 * order of the field numbers, as varint(number << 1 | sized) followed by:
 * - varint(value) for numbers, booleans, choices, leases and times, where `sized` is 0.
 * - varint(size) and that many bytes for strings, JSON, bytes, records and lists, where `sized` is 1.
 *
 * In a list of records or strings, each item is varint(size) and its bytes. A list of leases is a sequence
 * of varints.
 *
 * Absent fields decode as zero, so fields can be added to a table. A field number must never be reused.
 * Decoding is strict: it fails on unknown or out-of-order field numbers, overlong varints and invalid
 * sizes. */
#ifndef COORDD_COORD_CODEC_RECORD_H
#define COORDD_COORD_CODEC_RECORD_H

#include "base/arena.h"
#include "base/json.h"

enum field_type {
    /* Types whose struct member is a uint64_t. */
    FIELD_UINT,     /* an integer below 2^53 */
    FIELD_DURATION, /* milliseconds; parsed by time_text.h, output as an integer (name it ..._ms) */
    FIELD_TIME,     /* Unix time in ms; parsed by time_text.h, output as RFC 3339, or null for 0 */
    FIELD_LEASE,    /* a lease ID, written as "L" and lowercase hex, or null for 0 */
    /* Only in results: a lease ID that record_copy replaces with the lease's remaining milliseconds when
     * the response is sent. RECORD_UNKNOWN is output as null; it occurs in stale reads on a node that is
     * not the leader. */
    FIELD_REMAINING,
    /* A 1-based position in `choices`, or 0 (null) for none. With `false_or_true`, it is an optional
     * boolean. */
    FIELD_CHOICE,
    /* The type whose struct member is a bool. */
    FIELD_BOOL,
    /* Types whose struct member is a struct slice. */
    FIELD_TEXT, /* UTF-8 without control characters */
    FIELD_NAME, /* like FIELD_TEXT but not empty; used for names in URL paths */
    FIELD_CRON, /* a cron pattern (cron.h) */
    FIELD_ZONE, /* a time zone in stored form (zone.h); empty for UTC; output as its name or rule */
    /* One JSON value on a single line, or null if empty. A query parameter is converted to a JSON string. */
    FIELD_JSON,
    /* Arbitrary bytes. They are output as a string if they are UTF-8 without U+0000, and otherwise as
     * {"base64":"..."}. Input may use either form. */
    FIELD_BYTES,
    /* Types whose struct member is a struct list. */
    FIELD_TEXTS,      /* of struct slice */
    FIELD_LEASES,     /* of uint64_t */
    FIELD_LIST,       /* of the struct that `record` describes */
    FIELD_OPERATIONS, /* of struct operation_item (operation.h); in JSON {"op":"lock.release",...} */
    FIELD_RESULTS,    /* of struct operation_result (operation.h); only in results */
    /* The type whose struct member is a const void *. */
    FIELD_RECORD, /* points to the struct that `record` describes, or is NULL */
};

extern const char *const false_or_true[];
#define RECORD_UNKNOWN UINT64_MAX
#define RECORD_KEEP (UINT64_MAX - 1)      /* From a record_remaining: leave the lease ID in the field. */
#define FIELD_TIME_MAX 253402300799999ull /* the end of the year 9999, the limit of RFC 3339 */
/* Error messages for an invalid value. Each one follows the name of the field. */
#define FIELD_UINT_WANTED "must be an integer from 0 to 2^53 - 1"
#define FIELD_SIGNED_WANTED "must be an integer from -(2^53 - 1) to 2^53 - 1"
#define FIELD_SIGNED_MAX (((int64_t)1 << 53) - 1)
#define FIELD_SIGNED_MIN (-FIELD_SIGNED_MAX)
#define FIELD_BOOL_WANTED "must be true or false"
#define FIELD_DURATION_WANTED "must be a duration such as 30s, 1500ms, 1m30s, 2h, 7d or PT30S"
#define FIELD_TIME_WANTED                                                                                    \
    "must be a time with Z or an offset, such as 2026-12-24T08:00:00Z or 2026-12-24T08:00:00+01:00, or a "   \
    "Unix time"

enum field_flag {
    FIELD_REQUIRED = 1, /* the request must include the field */
    FIELD_NULL = 2,     /* output null instead of 0 or "" */
    FIELD_HIDDEN = 4,   /* internal: never output as JSON and never set by clients */
    FIELD_LINES = 8,    /* TEXT: line breaks and tabs are allowed */
    FIELD_CHANGES = 32, /* hidden UINT: the bit mask of a partial update; see FIELD_GIVEN */
    /* TIME: the value is wall-clock time. Without this flag it is entry time, which is converted to
     * wall-clock time for output (coord/wall_time.h). */
    FIELD_WALL_TIME = 16,
    /* LIST, LEASES: an invalid item does not fail the whole request. The struct of a LIST item must begin
     * with a struct slice, which receives the item's error. An invalid lease becomes 0. */
    FIELD_EACH = 64,
    /* UINT: the value may have a fractional part (fraction.h). */
    FIELD_FRACTION = 4096,
    /* On a hidden BYTES argument: the digest of a secret that the node generates for the request. On a
     * TEXT field of the result: the secret itself, which is not stored anywhere. */
    FIELD_SECRET = 128,
    /* Of a record's fields with this flag, those in the request must be all zero (or false) or all
     * nonzero. The check is skipped if the request has a CHOICE with this flag, which then selects the
     * field that applies. */
    FIELD_AGREES = 256,
    /* A client must send the field, even if it is empty, unless its `needs` are not met. A setting may be omitted
     * while it is empty anyway. */
    FIELD_EXPECTED = 16384,
    /* BYTES in a result, with FIELD_NULL: the output is null exactly if the record's last field, a hidden
     * BOOL, is true. An empty value is output as "". */
    FIELD_OMISSIBLE = 32768,
    /* REMAINING: record_copy lowers the record's earlier field "expires_in_ms" to this lease's remaining
     * time. The field itself becomes at least 1. Without a lease it stays 0, and is omitted from JSON. */
    FIELD_CAPS = 2048,
    /* BOOL: the argument makes no difference below its level, so it is dropped there instead of being rejected. */
    FIELD_DROPPABLE = 65536,
    /* JSON: the value is an object of strings (string_map.h). A result omits the field if it is empty. */
    FIELD_STRING_MAP = 131072,
    /* On a number NAME, and on a hidden, droppable BOOL default_NAME that becomes true if the request omits that
     * argument, or explicit_NAME if it has it. RECORD_CANONICAL omits the BOOL, so that a retry is the same request in every version. */
    FIELD_DEFAULTED = 262144,
    /* A token or a lease that is null in an error, because a careless client would use it as its own. */
    FIELD_OF_HOLDER = 1048576,
    /* TEXT, BYTES: omitting this argument widens a write, so an empty or null one, as from an unset variable, is rejected. */
    FIELD_SELECTOR = 2097152,
    /* A request without a body and without any field with this flag is probably the upload of an empty file. */
    FIELD_CONTENT = 1 << 25,
    FIELD_STATE = 1 << 26,       /* Among an object's settings: it changes the object's state instead. */
    FIELD_ALTERNATIVE = 1 << 27, /* A partial update that sets one field with this flag clears the others. */
    FIELD_LATER = 1 << 28,       /* OPERATIONS: they run in a later entry. */
    FIELD_SETTINGS = 1 << 29,    /* RECORD in a result: it holds the object's settings. */
    /* TEXTS in a result: the explicit settings that differ from omitted ones with the same value. BOOL: requests that list. */
    FIELD_OVERRIDES = 1 << 30,
    FIELD_ON_REQUEST = 8192, /* LIST in a result: it is omitted from JSON if it is empty */
    FIELD_EITHER = 1024,     /* NAME: exactly one of the fields with this flag must be set */
    FIELD_SIGNED = 512       /* UINT: the member is an int64_t from FIELD_SIGNED_MIN to FIELD_SIGNED_MAX */
};
/* A field without these flags always appears in JSON. */
enum { FIELD_MAY_BE_OMITTED = FIELD_HIDDEN | FIELD_CAPS | FIELD_ON_REQUEST | FIELD_STRING_MAP };

struct list {
    void *items;
    size_t count;
};

struct apply;
struct record;
struct primitive;
struct operation;

struct field { // NOLINT(clang-analyzer-optin.performance.Padding): ordered for readers
    uint8_t number;
    uint8_t type;
    uint8_t level;     /* cluster feature level that the field requires (level.h), or 0 */
    uint8_t max_level; /* the level that raised the maximum */
    uint16_t offset;
    uint32_t flags;
    const char *name;
    /* Bounds on a number's value, a string's bytes or a list's items. If `max` is 0, the type's default
     * limit applies. */
    uint64_t min, max;
    uint64_t max_first;         /* the maximum below max_level; 0 if it was never raised */
    uint64_t initial;           /* numbers, choices: the default value */
    const char *const *choices; /* NULL-terminated */
    const struct record *record;
    const struct primitive *const *among; /* OPERATIONS, RESULTS: the primitives that are allowed */
    const char *shown; /* for a setting: its name in GET responses; NULL if that is `name` */
    const char *alias; /* a second name that requests may use, or NULL */
    const char *about; /* description for the OpenAPI specification */
    const char *needs; /* what the other arguments must be for this one to take effect (needs.h), or NULL */
    /* For a setting whose effect depends on the state or the time: completes a sentence that begins with its name and
     * explains why it would have none, or returns NULL. A node asks before it proposes the request. It must not write. */
    const char *(*why_futile)(struct apply *apply, const void *args);
};

/* Declares a field, as in FIELD(7, UINT, row, total_ms, "total", .max = 9). The variable arguments are the
 * field's name and any further initializers of struct field. */
#define FIELD(place, kind, structure, member, ...)                                                           \
    {                                                                                                        \
        .number = (place), .type = FIELD_##kind, .offset = offsetof(struct structure, member),               \
        .name = __VA_ARGS__                                                                                  \
    }

struct record {
    const char *name; /* schema name in the OpenAPI specification */
    size_t size;
    const struct field *fields; /* in increasing order of their numbers */
    size_t field_count;         /* at most 64 */
};

#define FIELDS(array) (array), sizeof(array) / sizeof *(array)
#define RECORD(name, structure, fields)                                                                      \
    {                                                                                                        \
        (name), sizeof(struct structure), FIELDS(fields)                                                     \
    }

/* One table of settings can serve both a full replacement and a partial update. It ends with FIELD_GIVEN.
 * RECORD_ALL omits that field and describes the replacement, and RECORD describes the update.
 *
 * In an update, FIELD_GIVEN has one bit, indexed by field number, for each field in the request. A null
 * counts as present and resets the field to its default. Only the first field, which is a name, is
 * required. */
#define FIELD_GIVEN(place, structure)                                                                        \
    FIELD(place, UINT, structure, given, "given", .flags = FIELD_HIDDEN | FIELD_CHANGES, .level = 3)
#define RECORD_ALL(name, structure, fields)                                                                  \
    {                                                                                                        \
        (name), sizeof(struct structure), (fields), sizeof(fields) / sizeof *(fields)-1                      \
    }
/* Returns the FIELD_GIVEN field, or NULL if the record is not a partial update. */
static inline const struct field *record_changes(const struct record *record)
{
    const struct field *last = record->field_count ? &record->fields[record->field_count - 1] : NULL;
    return last && (last->flags & FIELD_CHANGES) ? last : NULL;
}
static inline bool record_requires(const struct record *record, const struct field *field)
{
    return (field->flags & FIELD_REQUIRED) && (field == record->fields || !record_changes(record));
}
/* Completes a partial update: copies the fields that the request omitted from `from`, a struct of the same
 * type. */
void record_complete(const struct record *changes, void *data, const void *from);

void record_encode(const struct record *record, const void *data, struct buffer *out);
/* record_encode_at encodes a record as the given cluster feature level requires. It omits the fields of
 * later levels. JSON values are kept as written from level 3 on, and are reduced to their shortest form
 * below it.
 *
 * The pseudo-level RECORD_CANONICAL gives a canonical encoding for comparing requests that were made at
 * different levels. It uses the shortest form of JSON, and omits secrets and any field of level 3 or later
 * that has its default value. It also omits string maps, because a retry has a new trace context. */
#define RECORD_CANONICAL (UINT64_MAX - 1)
void record_encode_at(const struct record *record, const void *data, uint64_t level, struct buffer *out);
/* Like record_encode_at, but prefixes the encoding with its size as a varint. */
void record_encode_sized(const struct record *record, const void *data, uint64_t level, struct buffer *out);
/* Returns the cluster feature level that the record's values require, or 0 if any level supports them. */
uint64_t record_level(const struct record *record, const void *data);
/* Returns the size in memory of one item of a list field. */
size_t record_item_size(const struct field *field);
/* Zeroes `data` and decodes into it. Slices point into `from`; lists and nested records are allocated in
 * the arena. */
bool record_decode(const struct record *record, void *data, struct slice from, struct arena *arena);
/* Extracts some numeric fields from an encoded record without decoding or validating the rest. `fields`
 * lists their field numbers in increasing order. An absent field yields 0. Returns false if the encoding
 * is malformed. */
bool record_numbers(struct slice from, const uint8_t *fields, uint64_t *numbers, size_t count);
/* Writes the fields without the enclosing braces, so that the caller can add more. */
void record_json_members(const struct record *record, const void *data, struct json *json);
/* The same for the details of an error. */
void record_json_error_members(const struct record *record, const void *data, struct json *json);
void record_json(const struct record *record, const void *data, struct json *json);

/* record_copy makes a deep copy in the arena. For each FIELD_REMAINING, it calls `remaining` to get the
 * lease's remaining milliseconds. If `remaining` is NULL, those fields become 0. */
typedef uint64_t record_remaining(void *context, uint64_t lease);
void *record_copy(const struct record *record, const void *data, struct arena *arena,
                  record_remaining *remaining, void *context);

/* Finds a field by name. Returns NULL if there is none or if it is hidden. */
const struct field *record_field(const struct record *record, struct slice name);
/* Returns the value of the numeric field with that name, or 0 if there is none. This lets a caller find a
 * field such as "token" in any result. */
uint64_t record_number(const struct record *record, const void *data, const char *name);

/* Fills a record from input and validates each value. `given` has one bit per position in the field table,
 * and setting a field twice is an error. When a setting_* function fails, `complaint` holds a sentence,
 * allocated in the arena, that names the field and what is allowed. */
struct setting {
    const struct record *record;
    void *data;
    struct arena *arena;
    uint64_t given;
    struct slice complaint;
};
/* Parses a value from text. Works for every input type except records and lists of records or operations. */
bool setting_text(struct setting *setting, const struct field *field, struct slice text);
/* Sets a UINT, DURATION or TIME field. */
bool setting_uint(struct setting *setting, const struct field *field, uint64_t value);
bool setting_bool(struct setting *setting, const struct field *field, bool value);
bool setting_bytes(struct setting *setting, const struct field *field, struct slice bytes);
/* Handles null. In a partial update, it resets the field to its default; otherwise the field counts as
 * omitted. */
bool setting_null(struct setting *setting, const struct field *field);
bool setting_json(struct setting *setting, const struct field *field, struct slice compact_json);
/* setting_item appends one item to a TEXTS or LEASES field. setting_record appends an item to a LIST or
 * creates a RECORD. It returns the zeroed struct, to be filled with a nested struct setting, or NULL on an
 * error such as too many items. */
bool setting_item(struct setting *setting, const struct field *field, struct slice text);
void *setting_record(struct setting *setting, const struct field *field);
/* Appends the named operation to an OPERATIONS field. Returns its zeroed arguments, to be filled with a
 * nested struct setting. Returns NULL if the operation is unknown or not allowed there, or if the list is
 * full. */
void *setting_operation(struct setting *setting, const struct field *field, struct slice name,
                        const struct operation **operation);
/* Fills in the defaults, and fails if a required field is missing or if fields contradict each other. Call
 * it exactly once at the end, also for every nested struct setting. */
bool setting_done(struct setting *setting);
/* Returns the first required field that is missing, or NULL. */
const struct field *setting_missing(struct setting *setting);

/* Parses a lease ID ("L" and lowercase hex). Returns 0 if the text is invalid. */
uint64_t lease_from_text(struct slice text);

#endif
