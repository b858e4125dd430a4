/* Reads a version of a key without its value, which the store might have to unpack (coord/store/packed_rows.h). */
#include "coord/primitive/kv/kv.h"

#include "coord/store/packed_rows.h"

/* Cuts the head of a row before the value, which is its only sized field. Returns false if the other fields may
 * continue after the head, which takes very large numbers. */
static bool cut_before_value(struct slice *head)
{
    struct slice rest = *head;
    uint64_t field, number;
    while (rest.size && !(rest.data[0] & 1))
        if (!take_varint(&rest, &field) || !take_varint(&rest, &number)) return false;
    head->size -= rest.size;
    return head->size < ROW_HEAD_SIZE;
}

bool kv_facts_of(struct apply *apply, struct slice key, uint64_t revision, struct kv_version *version)
{
    struct long_key at;
    struct slice head;
    long_key_numbered(&at, KEY_VERSION, revision);
    if (!rows_get_head(apply->rows, long_key_bytes(&at, key), &head)) return false;
    return (cut_before_value(&head) && record_decode(&kv_facts_record, version, head, apply->arena)) ||
           kv_version_of(apply, key, revision, version);
}
