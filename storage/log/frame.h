/* Encodes and decodes the on-disk format of the Raft log, without any I/O.
 *
 * A segment consists of a header of SEGMENT_HEADER_SIZE bytes, consecutive frames, and then zeros. Numbers
 * are little-endian. The base of a segment is the entry just before its first entry.
 *
 * Segment header:
 *     0  "coordlog"
 *     8  u32 format
 *    12  u32 CRC-32C of the header block without this field
 *    16  u64 segment number, starting at 1
 *    24  u64 segment_bytes
 *    32  u64 cluster ID
 *    40  u64 node ID
 *    48  char[64] node name
 *   112  char[32] state_dir
 *   144  u64 number of the first frame in this segment
 *   152  u32 CRC of the frame before it, or 0 in a new log
 *   156  u32 base_chain
 *   160  u64 base_index
 *   168  u64 base_term
 *   176  u64 term, u64 vote, u64 commit: the hard state
 *   200  u32 anew: 1 if the log restarts here and all earlier segments are obsolete
 *   204  u32 size of the configuration in effect at the base, or 0 if it has no members
 *   208  that configuration (raft_config_encode), then zeros
 *
 * Frame:
 *     0  u32 size of the whole frame, a multiple of 8
 *     4  u32 CRC-32C of the frame without this field, seeded with frame_seed
 *     8  u64 frame number, one more than that of the previous frame
 *    16  u32 before: CRC of the previous frame
 *    20  u32 entry_count
 *    24  u64 term, u64 vote, u64 commit: the hard state
 *    48  the entries
 *
 * Entry:
 *     0  u64 index
 *     8  u64 term
 *    16  u32 chain checksum
 *    20  u32 kind
 *    24  u32 payload size
 *    28  u32 zero
 *    32  the payload, padded with zeros to a multiple of 8 */
#ifndef COORDD_STORAGE_FRAME_H
#define COORDD_STORAGE_FRAME_H

#include "base/buffer.h"
#include "storage/log/raftlog.h"

enum { LOG_FORMAT = 2, SEGMENT_HEADER_SIZE = 4096, FRAME_HEAD_SIZE = 48, ENTRY_HEAD_SIZE = 32 };

struct segment_header {
    uint64_t number, segment_bytes;
    struct raftlog_identity identity;
    char state_dir[RAFTLOG_STATE_DIR_MAX + 1];
    uint64_t frame_number;
    uint32_t frame_crc, base_chain;
    uint64_t base_index, base_term;
    struct raft_hard hard;
    bool anew;
    struct raft_config config;
};

/* Appends SEGMENT_HEADER_SIZE bytes to `out`. */
void segment_header_encode(const struct segment_header *header, struct buffer *out);

enum header_fault {
    HEADER_GOOD,
    HEADER_FOREIGN /* the file is not a log segment */,
    HEADER_FORMAT /* the format number is not supported */,
    HEADER_DAMAGED
};
/* `block` must have SEGMENT_HEADER_SIZE bytes. */
enum header_fault segment_header_decode(struct slice block, struct segment_header *header);

/* Returns the seed for frame CRCs. It depends on the cluster and node IDs, so frames of a different log
 * fail the check. */
uint32_t frame_seed(const struct raftlog_identity *identity);

struct frame {
    uint32_t size, crc, before, entry_count;
    uint64_t number;
    struct raft_hard hard;
    struct slice entries; /* still encoded; points into the decoded bytes */
};

/* Computes the CRC of an encoded frame. */
uint32_t frame_crc(const uint8_t *bytes, size_t size, uint32_t seed);
/* Returns the number of bytes that an entry occupies in a frame. */
uint64_t frame_entry_size(size_t payload_size);
/* Appends the frame to `out` and returns its CRC. Ignores frame->size, frame->crc and frame->entries. */
uint32_t frame_encode(const struct frame *frame, const struct raft_entry *entries, uint32_t seed,
                      struct buffer *out);
/* Decodes the frame at the start of `bytes`. Returns false if there is no valid frame. */
bool frame_decode(struct slice bytes, uint32_t seed, struct frame *frame);
/* Consumes the next entry from `entries`. Its payload points into the same bytes. Returns false if the
 * entry is malformed or none is left. */
bool frame_take_entry(struct slice *entries, struct raft_entry *entry);

#endif
