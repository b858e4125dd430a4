/* Reads the facts for access_gap.h from the state. It searches the znodes' ACLs in steps of bounded cost, and only
 * while they can make a difference. */
#ifndef COORDD_COORD_GAP_ACCESS_SURVEY_H
#define COORDD_COORD_GAP_ACCESS_SURVEY_H

#include "base/buffer.h"
#include "coord/gap/access_gap.h"

struct rows;

enum { ACCESS_SURVEY_STEP_ZNODES = 2000 };

/* A pass pauses at a znode whose ACL is bypassed, for as long as that is so. */
struct acl_search {
    struct buffer next; /* The name at which the pass continues. */
    struct tree_version {
        uint64_t zxid, znodes, rights;
    } version; /* When the pass began. */
    bool running, found_in_pass;
    bool found; /* Only a whole pass without such a znode clears this. */
};

/* A struct of zeroes is ready for use. */
struct access_survey {
    struct acl_search http, etcd;
};

/* Completes `facts`, whose `settings` and `elsewhere` are set. Returns false if further steps may change them. */
bool access_survey_step(struct access_survey *survey, struct rows *rows, struct access_facts *facts);
void access_survey_free(struct access_survey *survey);

/* Whether a packed ACL denies a client without credentials something that the HTTP API can do. */
bool access_survey_acl_restricts(struct slice acl);

#endif
