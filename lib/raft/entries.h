/* The Raft log in memory. For every entry, it keeps the term (run-length encoded) and the chain checksum,
 * which takes about 4 bytes per entry. Only the newest entries, called the window, are kept in full with
 * their payloads.
 *
 * Invariants:
 * 1. Indexes are contiguous from base_index + 1 to the last index. The window is a suffix of that range
 *    and may be empty.
 * 2. Terms never decrease. The first indexes and the terms of the runs both increase strictly, and the
 *    first run begins right after the base.
 * 3. The window is contiguous in memory, so any range of it can be passed on as an array. */
#ifndef COORDD_RAFT_ENTRIES_H
#define COORDD_RAFT_ENTRIES_H

#include "raft/raft.h"
#include "raft/ring.h"

struct entries {
    uint64_t base_index, base_term; /* the base: the entry just before the first one kept */
    uint32_t base_chain;
    struct ring runs;    /* struct term_run: consecutive entries with the same term */
    struct ring chains;  /* uint32_t: the chain checksum of each entry */
    struct ring window;  /* struct raft_entry; each entry owns its payload */
    size_t window_bytes; /* approximate memory use of the window */
};

void entries_start(struct entries *log, uint64_t base_index, uint64_t base_term, uint32_t base_chain);
void entries_free(struct entries *log);

uint64_t entries_last(const struct entries *log);
uint64_t entries_last_term(const struct entries *log);

enum term_at { TERM_KNOWN, TERM_COMPACTED /* before the base */, TERM_BEYOND /* after the last entry */ };
/* Sets *term only if the result is TERM_KNOWN. The term of the base is known. */
enum term_at entries_term_at(const struct entries *log, uint64_t index, uint64_t *term);
/* Requires base_index <= index <= the last index. */
uint32_t entries_chain_at(const struct entries *log, uint64_t index);

/* Returns the largest known index that is <= `index` and whose term is <= `term`. If there is none, or if
 * `index` is before the base, returns the smaller of `index` and base_index - 1, whose term is unknown. */
uint64_t entries_at_most(const struct entries *log, uint64_t index, uint64_t term);

/* Appends an entry and trusts its chain checksum. If `payload` is set, the entry and its payload are
 * copied into the window. Otherwise the window is emptied and restarts after this entry. */
void entries_append(struct entries *log, const struct raft_entry *entry, bool payload);
/* Removes the entry at `index` and all later ones. Requires index > base_index. */
void entries_truncate(struct entries *log, uint64_t index);
/* Removes the entries up to `index` from the window, if they are still there. */
void entries_drop_payloads(struct entries *log, uint64_t index);
/* Makes the entry at `index` the new base. */
void entries_trim(struct entries *log, uint64_t index);

/* Returns the first index in the window, or the last index + 1 if the window is empty. */
uint64_t entries_window(const struct entries *log);
/* Returns NULL if the entry is not in the window. */
const struct raft_entry *entries_get(const struct entries *log, uint64_t index);

void entries_check(const struct entries *log);

#endif
