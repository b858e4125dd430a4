/* The operations that give the cluster the settings of a file. */
#ifndef COORDD_CLI_SETTINGS_PLAN_H
#define COORDD_CLI_SETTINGS_PLAN_H

#include "coordd/cli/settings/ownership.h"

struct plan_step {
    enum section section;
    bool deletes;
    struct slice name, body;               /* The body of a deletion has the object's current settings. */
    uint64_t if_match;                     /* The revision from which the body has copied settings, or 0. */
    const struct declaration *declaration; /* NULL if the object is not in a file. */
    struct ownership record; /* The step also writes or deletes this record, unless its key is empty. */
    bool record_only;        /* The object itself stays as it is. */
    struct slice note;       /* A message about a change of identity, or empty. */
    struct slice report;     /* The lines that describe the change; empty if there are none. */
};

struct plan {
    const char *prune; /* A prefix of names, or NULL. */
    const char *owner; /* NULL without --owner. */
    bool force;
    bool knows_identity;
    struct slice identity; /* The caller's identity, or empty if access control is off. */
    size_t schedules_created, schedules_deleted;
    struct buffer changes; /* struct plan_step */
    /* Unchanged objects that act with their creator's rights. Setting them again gives them the caller's. */
    struct buffer renewals;
    size_t changed, unchanged;
    bool blocked; /* The plan must not be committed, and the reason has been reported. */
};

/* Returns false if a request has failed. */
bool plan_build(struct plan *plan, struct objects *objects, const struct declarations *declarations);

#endif
