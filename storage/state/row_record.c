/* See row_record.h. */
#include "storage/state/row_record.h"

#include "base/crc32c.h"
#include "storage/state/state_internal.h"

/* Its multiples differ in many bits, so a flipped bit cannot turn one form into another. */
enum { FORM_FACTOR = 0x2b5d96c7 };

static uint32_t crc_of(struct slice slot, struct slice bytes)
{
    return crc32c(crc32c(0, slot.data, slot.size), bytes.data, bytes.size);
}

static bool decode(struct slice slot, struct slice data, struct row_record *record)
{
    uint32_t crc;
    struct slice size;
    if (data.size < RECORD_CRC_SIZE) return false;
    *record = (struct row_record){0, slot, slice_of(data.data, data.size - RECORD_CRC_SIZE)};
    memcpy(&crc, record->body.data + record->body.size, sizeof crc);
    crc ^= crc_of(slot, record->body);
    if (!crc) return true;
    record->form = crc / FORM_FACTOR;
    if (crc % FORM_FACTOR || record->form > FORM_BRANCH) return false;
    if (record->form == FORM_BRANCH) return record->body.size == NODE_SIZE;
    return !(record->form & FORM_KEYED) ||
           (take_bytes(&record->body, 2, &size) &&
            take_bytes(&record->body, size.data[0] | (size_t)size.data[1] << 8, &record->key));
}

void row_record_read(struct page_file *file, struct slice slot, struct slice data, struct row_record *record)
{
    if (!decode(slot, data, record))
        page_file_damaged(file, "a row of kind '%c' has a wrong checksum",
                          slot.size && slot.data[0] >= ' ' && slot.data[0] <= '~' ? slot.data[0] : '?');
}

void row_record_put(MDB_cursor *cursor, struct slice slot, const struct row_record *record, unsigned flags)
{
    uint16_t key_size = (uint16_t)record->key.size;
    size_t body_at = record->form & FORM_KEYED ? sizeof key_size + key_size : 0;
    size_t size = body_at + record->body.size;
    MDB_val k = state_val(slot), v = {size + RECORD_CRC_SIZE, NULL};
    state_must(mdb_cursor_put(cursor, &k, &v, MDB_RESERVE | flags), "put");
    uint8_t *bytes = state_reserved(v);
    if (body_at) {
        memcpy(bytes, &key_size, sizeof key_size);
        memcpy(bytes + sizeof key_size, record->key.data, key_size);
    }
    if (record->body.size) memcpy(bytes + body_at, record->body.data, record->body.size);
    uint32_t crc = crc_of(slot, slice_of(bytes, size)) ^ record->form * FORM_FACTOR;
    memcpy(bytes + size, &crc, sizeof crc);
}

bool row_record_get(struct page_reader *reader, struct slice name, struct slice *body)
{
    struct row_record record;
    struct tree_cursor cursor = {.reader = reader, .table = TABLE_ABOUT};
    if (!tree_move(&cursor, name, MDB_SET)) return false;
    row_record_read(reader->file, name, tree_value(&cursor), &record);
    *body = record.body;
    return true;
}

uint64_t state_last_number(MDB_cursor *cursor)
{
    MDB_val k;
    uint64_t number = 0;
    int error = mdb_cursor_get(cursor, &k, NULL, MDB_LAST);
    if (error == MDB_NOTFOUND) return 0;
    state_must(error, "get");
    struct slice key = slice_of(k.mv_data, k.mv_size);
    if (!take_u64be(&key, &number)) state_fail(MDB_CORRUPTED, "get");
    return number;
}
