/* The backup format. GET /v1/snapshot returns it, `coordd backup` writes it and `coordd restore` reads it.
 *
 * A backup begins with this header, in which numbers are little-endian:
 *    0  "coordbak"
 *    8  u32 format
 *   12  u32 CRC-32C of the header without this field
 *   16  u64 cluster ID
 *   24  u64 cluster feature level (coord/level.h)
 *   32  char[32] version of coordd, for display
 *
 * The chunks of snapshot_chunk.h follow, each preceded by its size as a u32. The first chunk identifies
 * the last applied entry and its time. The last chunk holds the row count and ends the file. A reader
 * therefore detects truncation, modification and trailing data. */
#ifndef COORDD_STORAGE_BACKUP_H
#define COORDD_STORAGE_BACKUP_H

#include "storage/snapshot/snapshot.h"

enum { BACKUP_FORMAT = 1, BACKUP_HEAD_SIZE = 64, BACKUP_CHUNK_MAX = 5 * 1024 * 1024 };

struct backup_head {
    uint64_t cluster, level;
    char version[32];
};
/* Appends BACKUP_HEAD_SIZE bytes to `out`. */
void backup_head_encode(const struct backup_head *head, struct buffer *out);

/* Validates a backup as it arrives, in pieces of any size. */
struct backup_reader;
/* `take` is called with each chunk after it has been validated, and returns false to stop. It may be NULL. */
struct backup_reader *backup_reader_new(bool (*take)(void *context, uint64_t number, struct slice chunk),
                                        void *context);
void backup_reader_free(struct backup_reader *reader);
/* Feeds the next bytes. Returns false if they are invalid or if `take` stopped the reader. */
bool backup_read(struct backup_reader *reader, struct slice bytes);
/* Signals the end of the input. Returns true if the backup was complete and valid. */
bool backup_read_finish(struct backup_reader *reader);
/* Describes the error as the rest of a sentence whose subject is the file, such as "is empty". Returns ""
 * if `take` stopped the reader. */
const char *backup_fault(const struct backup_reader *reader);

/* The header and the position are available once the first chunk has been read. */
const struct backup_head *backup_head(const struct backup_reader *reader);
const struct snapshot_place *backup_place(const struct backup_reader *reader);
uint64_t backup_rows(const struct backup_reader *reader);
/* Returns the size of the backup if its last chunk has been read, even if extra data followed. Otherwise returns 0. */
uint64_t backup_size(const struct backup_reader *reader);

#endif
