/* A record is what LMDB stores under one of its keys, which is called a slot:
 *
 *   [size of the row's key (2 bytes), that key]   body   checksum (4 bytes)
 *
 * Numbers are little-endian. The checksum is the CRC-32C of the slot and the preceding bytes, XORed with the
 * record's form times a constant. A plain row has form 0, so it is the same in all formats of the state. */
#ifndef COORDD_STORAGE_ROW_RECORD_H
#define COORDD_STORAGE_ROW_RECORD_H

#include "storage/pages/page_reader.h"

enum {
    FORM_KEYED = 1,  /* The record has the row's key. Otherwise, the slot is the key. */
    FORM_PACKED = 2, /* The body describes a packed value (packed.h). Otherwise, it is the value. */
    FORM_BRANCH = 4  /* The record is not a row. Its body is the number of a node (row_cursor.h). */
};
enum { RECORD_CRC_SIZE = 4 };

struct row_record {
    unsigned form;
    struct slice key, body;
};

/* A wrong checksum is reported as damage of `file`. */
void row_record_read(struct page_file *file, struct slice slot, struct slice data, struct row_record *record);
/* The record must not point into LMDB's pages. `flags` are those of mdb_cursor_put. */
void row_record_put(MDB_cursor *cursor, struct slice slot, const struct row_record *record, unsigned flags);

/* Reads the plain record under `name` in the table "about", and returns false if there is none. */
bool row_record_get(struct page_reader *reader, struct slice name, struct slice *body);
/* Returns the big-endian number that the table's last key begins with, or 0 if the table is empty. */
uint64_t state_last_number(MDB_cursor *cursor);

#endif
