/* Limits the time that one pass of the event loop spends on large request bodies, which renewals must wait for.
 *
 * A round gives each such connection one read, and takes as many passes as it needs. A socket that is skipped
 * stays readable, so a later pass visits it again. */
#ifndef COORDD_API_SERVER_BULK_READS_H
#define COORDD_API_SERVER_BULK_READS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { BULK_READS_MS = 10 };

/* A struct of zeroes is ready for use. */
struct bulk_reads {
    uint64_t round;
    uint64_t until_ms;  /* The end of this pass's budget; 0 before its first read. */
    bool unfinished;    /* This pass had no time for a connection whose turn it was. */
    size_t open_passes; /* How many further passes the round lasts at least. */
};

/* Returns true if the connection may read now. `next_round` belongs to the connection, and starts as 0. */
bool bulk_reads_admit(struct bulk_reads *reads, uint64_t *next_round, uint64_t now_ms);
/* A skipped socket must be visited again within `passes_to_read_all` passes. */
void bulk_reads_end_pass(struct bulk_reads *reads, size_t passes_to_read_all);

#endif
