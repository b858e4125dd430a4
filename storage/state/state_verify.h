/* Verifies a whole state while it is being opened. Each function returns false, with a message for the operator in
 * `error`, if the state is damaged or cannot be read. */
#ifndef COORDD_STORAGE_STATE_VERIFY_H
#define COORDD_STORAGE_STATE_VERIFY_H

#include "storage/state/state.h"

/* Before LMDB opens the file: verifies its structure, and takes the checksums of its pages. */
bool state_verify_pages(struct state *state, char *error, size_t error_size);
/* After the mark has been read: verifies the records, and that the rows have the mark's digest. The digest reveals a
 * page that is valid but stale. */
bool state_verify_rows(struct state *state, char *error, size_t error_size);

#endif
