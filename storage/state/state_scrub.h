/* The scrub of the state (scrub.h). It compares the pages on the device with their checksums, and then the rows with the
 * digest, which also reveals a commit that went wrong in memory.
 *
 * A read transaction of that length would make the file grow. Each step therefore reads the newest commit, and the
 * commits in between correct the sum for the rows that the scrub has passed. */
#ifndef COORDD_STORAGE_STATE_SCRUB_H
#define COORDD_STORAGE_STATE_SCRUB_H

#include "coord/store/key.h"
#include "storage/scrub.h"

#include <stdatomic.h>

struct stored;

struct scrub_digests {
    uint64_t passed;   /* of the stored rows before `position` */
    uint64_t expected; /* of the mark */
    bool is_staged;    /* The mark includes changes that the stored rows lack. */
};

struct state_scrub {
    struct worker *worker;
    atomic_bool canceled;
    bool finished;
    /* stored->changing protects the rest. */
    struct long_key position;                /* empty unless the rows are being summed */
    struct scrub_digests committed, written; /* as of the last commit and of the open write transaction */
};

void state_scrub_begin(struct state *state);
enum scrub_result state_scrub_poll(struct state *state);
/* Cancels the scrub, if there is one, and waits for its thread. */
void state_scrub_end(struct state *state);
/* Records the only change of a row in the open write transaction. `value` is NULL for a delete. */
void state_scrub_note_change(struct stored *stored, struct slice key, const struct slice *value);

#endif
