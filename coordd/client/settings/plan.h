/* The operations that give the cluster the settings of a file. */
#ifndef COORDD_CLIENT_SETTINGS_PLAN_H
#define COORDD_CLIENT_SETTINGS_PLAN_H

#include "coordd/client/settings/declarations.h"

struct plan_step {
    enum section section;
    bool deletes;
    struct slice name, body; /* The body of a deletion has the object's current settings. */
    size_t line;             /* 0 if the object is not in the file. */
    struct slice report;     /* The lines that describe the change; empty if there are none. */
};

struct plan {
    const char *prune; /* A prefix of names, or NULL. */
    bool force;
    struct buffer changes; /* struct plan_step */
    /* Unchanged objects that act with their creator's rights. Setting them again gives them the caller's. */
    struct buffer renewals;
    size_t changed, unchanged;
    bool blocked; /* An object cannot be pruned without `force`, which has been reported. */
};

/* Returns false if a request has failed. */
bool plan_build(struct plan *plan, struct objects *objects, const struct declarations *declarations);

#endif
