/* The records of coordd apply --owner. Each owned object has a key such as _coordd/apply/queues/mail, with the value
 * {"format":1,"owner":"shop","settings":["max_attempts"]}. One transaction changes both the object and its key. */
#ifndef COORDD_CLI_SETTINGS_OWNERSHIP_H
#define COORDD_CLI_SETTINGS_OWNERSHIP_H

#include "coordd/cli/settings/declarations.h"

#define OWNERSHIP_PREFIX "_coordd/apply/"

struct ownership {
    struct slice key;
    uint64_t revision;     /* 0 if the key does not exist. */
    struct slice owner;    /* Empty if the key does not exist or has an unknown format. */
    struct slice settings; /* A JSON array with the names of the settings that the owner last applied. */
};

/* Sets the record's key, and adds its read to objects->reads. */
void ownership_request(struct objects *objects, enum section section, struct slice name,
                       struct ownership *record);

/* These return false if a request has failed. */

/* Completes the record that was requested next. */
bool ownership_take(struct objects *objects, struct ownership *record);
/* Appends the names (struct slice) of the owner's objects that have this prefix. */
bool ownership_list(struct objects *objects, enum section section, const char *prefix, const char *owner,
                    struct buffer *names);

/* Appends an operation of a transaction, which fails unless the key still has the record's revision. */
void ownership_write(const struct ownership *record, bool deletes, struct buffer *out);

#endif
