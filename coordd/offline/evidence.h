/* Checks that a recovery keeps every entry that any member has applied. Clients see only the results of applied
 * entries, so such a recovery loses no acknowledged write. Each stopped member contributes one line of evidence. */
#ifndef COORDD_OFFLINE_EVIDENCE_H
#define COORDD_OFFLINE_EVIDENCE_H

#include "coordd/offline/offline.h"

struct evidence_check {
    const char *data_dir;
    const struct datadir_contents *contents;
    uint64_t before;      /* The first entry to discard, or 0. */
    const char *file;     /* The lines of the other members, or NULL. */
    const char *accepted; /* The members whose evidence may be missing, separated by commas, or NULL. */
    bool is_lossless; /* evidence_allows sets this if no member can have applied an entry that is not kept. */
};

/* Prints this member's line to standard output. */
void evidence_inspect(const char *data_dir, const struct datadir_contents *contents);
/* Prints a warning if the recovery is allowed only because of `accepted`. */
bool evidence_allows(struct evidence_check *check, char error[OFFLINE_ERROR]);

#endif
