/* Limits the time that one pass of the event loop spends on large request bodies, which renewals must wait for.
 *
 * A round gives each such connection one read, and takes as many passes as it needs. A socket that is skipped
 * stays readable, so the next pass visits it again. */
#ifndef COORDD_API_SERVER_BULK_READS_H
#define COORDD_API_SERVER_BULK_READS_H

#include <stdbool.h>
#include <stdint.h>

enum { BULK_READS_MS = 10 };

/* A struct of zeroes is ready for use. */
struct bulk_reads {
    uint64_t round;
    uint64_t until_ms; /* The end of this pass's budget; 0 before its first read. */
    bool unfinished;   /* This pass had no time for a connection whose turn it was. */
};

/* Returns true if the connection may read now. `next_round` belongs to the connection, and starts as 0. */
bool bulk_reads_admit(struct bulk_reads *reads, uint64_t *next_round, uint64_t now_ms);
void bulk_reads_end_pass(struct bulk_reads *reads);

#endif
