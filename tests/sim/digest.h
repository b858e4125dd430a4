/* The digest of a run, which `sim --digest` prints and tests/same.sh compares between two builds.
 *
 * It covers every line of the trace, including the log messages of the nodes, and every frame that a node
 * sends to a peer. The rows of each node at the end of the run have a digest of their own. */
#ifndef COORDD_SIM_DIGEST_H
#define COORDD_SIM_DIGEST_H

#include "base/slice.h"

/* Adds bytes and the current simulated time to the digest. It does nothing without --digest. */
void digest_add(struct slice bytes);
/* Prints one line with the seed, the simulated time, the digest, and the digest of each running node's rows.
 */
void digest_print(void);

#endif
