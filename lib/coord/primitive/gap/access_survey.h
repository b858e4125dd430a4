/* Reads the facts for access_gap.h from the state. It searches the znodes' ACLs in steps of bounded cost, and only
 * while they can make a difference. After one pass, it inspects only the znodes that an entry has written. */
#ifndef COORDD_COORD_PRIMITIVE_GAP_ACCESS_SURVEY_H
#define COORDD_COORD_PRIMITIVE_GAP_ACCESS_SURVEY_H

#include "base/buffer.h"
#include "coord/gap/access_gap.h"

struct apply;
struct rows;

enum { ACCESS_SURVEY_STEP_ZNODES = 2000 };

/* A pass pauses at a znode whose ACL would be bypassed, for as long as that is so. */
struct acl_search {
    struct buffer next; /* The name at which the pass continues. */
    uint64_t rights;    /* A hash of the rights for which it searches, or 0 before the first pass. */
    bool running, found_in_pass;
    bool found;     /* Only a whole pass without such a znode clears this. */
    bool was_clear; /* A whole pass has found none since the rows were opened, so a later one is new. */
};

/* A struct of zeroes is ready for use. */
struct access_survey {
    struct acl_search http, etcd;
    bool assumes_access_control; /* The node turns it on before it serves a client. */
    bool may_lag;                /* At the start, the node's log or its cluster may be ahead of the rows. */
};

/* Completes `facts`, whose `settings` and `elsewhere` are set. Call it with each entry that has `rights_changed` or
 * `saved_acl`, and without an entry for as long as the facts are undecided. */
void access_survey_update(struct access_survey *survey, struct rows *rows, const struct apply *entry,
                          struct access_facts *facts);
/* The same, but it also continues to check whether the ACLs that it has found still exist. */
void access_survey_recheck(struct access_survey *survey, struct rows *rows, struct access_facts *facts);
bool access_survey_is_undecided(const struct access_facts *facts);
/* Returns access_gap_refusal for a node that starts with these rows, which are NULL for a new cluster. It searches
 * the whole tree if the result depends on that. */
const char *access_survey_refusal(struct access_survey *survey, struct rows *rows, struct access_facts *facts,
                                  struct arena *arena);
/* Call this when the rows have been replaced. */
void access_survey_forget(struct access_survey *survey);
void access_survey_free(struct access_survey *survey);

#endif
