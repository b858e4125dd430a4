/* Tracks the chunks of a snapshot that are in flight to one member.
 *
 * Each acknowledgment names the chunk that the member wants next. Acknowledgments may be late: one from
 * before the member crashed is too high, and one that was overtaken is too low. A higher number is
 * accepted immediately, and so is 0. Any other lower number is accepted only when no new chunk has been
 * acknowledged for a while, however often chunks were resent meanwhile. Accepting lower numbers too
 * readily would send chunks twice. Never accepting them would starve a member that has started over. */
#ifndef COORDD_NODE_DISK_SNAPSHOT_TRANSFER_H
#define COORDD_NODE_DISK_SNAPSHOT_TRANSFER_H

#include <stdbool.h>
#include <stdint.h>

enum { TRANSFER_WINDOW = 4 /* The most chunks in flight. */, TRANSFER_RETRY_MS = 1000 };

struct transfer {
    uint64_t node, next, sent; /* The member, the chunk that it wants next, and the next chunk to send. */
    uint64_t progress_ms;      /* When the window was last sent or advanced. */
    uint64_t acked_ms;         /* When a new chunk was last acknowledged. */
};

/* Call this in each turn. After TRANSFER_RETRY_MS without progress, it rewinds to the first unacknowledged
 * chunk. */
void transfer_tick(struct transfer *transfer, uint64_t now_ms);
/* Whether chunk number `sent` may be sent now. `count` is the number of chunks in the snapshot. */
bool transfer_may_send(const struct transfer *transfer, uint64_t count);
void transfer_acknowledged(struct transfer *transfer, uint64_t next, uint64_t now_ms);
void transfer_restart(struct transfer *transfer, uint64_t now_ms); /* Starts again from the first chunk. */

#endif
