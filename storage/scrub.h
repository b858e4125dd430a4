/* A scrub finds damage in data that no request reads. Background threads read the log and then the state from the device,
 * at a gentle pace, and verify them. Damage stops the node (base/damage.h). */
#ifndef COORDD_STORAGE_SCRUB_H
#define COORDD_STORAGE_SCRUB_H

#include "storage/log/raftlog.h"
#include "storage/state/state.h"

struct scrub;

enum scrub_result {
    SCRUB_RUNNING,
    SCRUB_CLEAN,
    SCRUB_ABANDONED /* The state was replaced, or the process lacked a thread or a file descriptor. */
};

struct scrub *scrub_begin(const struct raftlog *log);
/* Continues the scrub. Call it with the current state until the result is not SCRUB_RUNNING. */
enum scrub_result scrub_poll(struct scrub *scrub, const struct raftlog *log, struct state *state);
/* Frees the scrub. If it is still reading the state, closing the state stops that. */
void scrub_free(struct scrub *scrub);

#endif
