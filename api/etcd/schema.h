/* The field tables that describe the structs of messages.h, and the functions with which the protobuf and JSON
 * codecs read and fill those structs. */
#ifndef COORDD_ETCD_SCHEMA_H
#define COORDD_ETCD_SCHEMA_H

#include "api/etcd/messages.h"
#include "base/json.h"

enum etcd_kind {
    ETCD_KIND_BOOL,
    ETCD_KIND_ENUM,    /* int32_t */
    ETCD_KIND_INT64,   /* int64_t */
    ETCD_KIND_UINT64,  /* uint64_t */
    ETCD_KIND_BYTES,   /* struct slice; base64 in JSON */
    ETCD_KIND_STRING,  /* struct slice */
    ETCD_KIND_MESSAGE, /* a pointer to the struct, or the struct itself in a list */
    ETCD_KIND_HEADER,  /* an embedded struct etcd_header */
};

struct etcd_field {
    const char *name; /* as in JSON responses */
    uint16_t number, offset;
    enum etcd_kind kind;
    bool repeated;
    bool oneof;                   /* no message has more than one oneof */
    const struct etcd_type *type; /* of a message or header */
    const char *const *values;    /* the names of an enum's values from 0, followed by NULL */
};

struct etcd_type {
    const char *name;
    size_t size;
    const struct etcd_field *fields; /* in the order of their numbers */
    size_t count;
};

/* Returns a type with only the fields of this part. */
struct etcd_type etcd_part_type(const struct etcd_type *type, struct etcd_part part);

/* The layout of every ETCD_LIST. */
struct etcd_list {
    uint8_t *items;
    size_t count;
    struct slice encoded;
};

static inline bool etcd_is_number(const struct etcd_field *field)
{
    return field->kind <= ETCD_KIND_UINT64;
}

/* Returns the size of one value of the field, which is also the distance between the items of a list. */
size_t etcd_value_size(const struct etcd_field *field);

/* These convert between a stored number and its 64 bits on the wire. A negative enum is sign-extended. */
uint64_t etcd_load_number(const struct etcd_field *field, const void *value);
void etcd_store_number(const struct etcd_field *field, void *value, uint64_t number);

/* Returns the address of the value of a field that is not repeated, or NULL if the field is absent. */
const void *etcd_present_value(const struct etcd_field *field, const void *message);
struct etcd_list etcd_load_list(const struct etcd_field *field, const void *message);

/* The state of one run of a decoder. */
struct etcd_decoder {
    struct arena *arena;
    struct etcd_decode_error *error;
    size_t budget; /* the bytes that may still be allocated for structs */
    unsigned depth;
};

struct etcd_decoder etcd_decoder_start(size_t input_size, struct arena *arena,
                                       struct etcd_decode_error *error);

/* Sets the error to "TYPE.FIELD PROBLEM" and returns false. `field` may be NULL. */
bool etcd_decoder_fail(struct etcd_decoder *decoder, const struct etcd_type *type,
                       const struct etcd_field *field, const char *problem);

/* Returns the address to which the next value of a field is decoded. It extends a list, allocates an absent
 * message, and clears the other members of a oneof. Returns NULL and sets the error if the budget is spent. */
void *etcd_decoder_place(struct etcd_decoder *decoder, const struct etcd_type *type,
                         const struct etcd_field *field, void *message);

/* Makes a field absent. */
void etcd_clear_field(const struct etcd_field *field, void *message);

/* Consumes and decodes the first element of a list's `encoded` member, which this process has encoded. */
const void *etcd_take_element(const struct etcd_field *field, struct slice *encoded, struct arena *arena);

/* Writes any bytes as a JSON string. Each byte that is not UTF-8 becomes U+FFFD. */
void etcd_json_string(struct json *json, struct slice text);

#endif
