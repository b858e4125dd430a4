/* What a process knows about the other clients of its nodes. They all reconnect when a node fails, so each one delays
 * what can wait, and is more patient with what it has started. Without a crowd, all these times are zero.
 * This module has neither a clock nor I/O. */
#ifndef COORDD_CLI_CROWD_H
#define COORDD_CLI_CROWD_H

#include "base/slice.h"

enum {
    CROWD_ESTABLISHED_MS = 1000, /* A wait or stream that fails later has probably failed with many others. */
    CROWD_KEYED_PAUSE_MS =
        6000, /* A wait without a lease keeps its place for only 10 s after its node has died. */
    CROWD_SHORT_CLAIM_MS = 30000, /* Any proxy allows a wait of this length. */
    CROWD_SHORT_CLAIMS_FOR_MS = 3600000
};

/* A struct of zeroes means that there is no crowd. */
struct crowd {
    uint64_t window_ms;   /* the time over which the clients spread their waits and streams after a failure */
    uint64_t advised_ms;  /* when a node last sent that value */
    uint64_t renewing_ms; /* when the renewal in flight began, or 0 */
    bool renewal_was_slow;
};

/* Returns the window in a Coord-Reconnect-Ms header, or 0 if the value is malformed. */
uint64_t crowd_parse_window(struct slice value);
/* Records a response of a node. `window_ms` is 0 if it lacks the header. */
void crowd_observe(struct crowd *crowd, long status, uint64_t window_ms, uint64_t now_ms);
void crowd_begin_renewal(struct crowd *crowd, uint64_t now_ms);
void crowd_end_renewal(struct crowd *crowd, bool failed, uint64_t now_ms);
/* Returns true if further handshakes would endanger the renewals. */
bool crowd_is_strained(const struct crowd *crowd, uint64_t now_ms);

/* Returns what to add to a time limit, because a timeout would replace a slow connection by a handshake. */
uint64_t crowd_slack_ms(const struct crowd *crowd);
/* Returns the next pause of a wait or stream that has paused for `paused_ms` since its failure, or 0 if it should
 * resume. The pauses add up to at most `limit_ms`. */
uint64_t crowd_pause_ms(const struct crowd *crowd, uint64_t paused_ms, uint64_t limit_ms, uint32_t random);
/* Returns the pause before a spare connection is replaced. The waits and streams of all clients go first. */
uint64_t crowd_spare_pause_ms(const struct crowd *crowd, uint32_t random);

#endif
