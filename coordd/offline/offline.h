/* What the commands on a data directory share. */
#ifndef COORDD_OFFLINE_H
#define COORDD_OFFLINE_H

#include "coordd/config.h"
#include "storage/force_new_cluster.h"

#include <stdbool.h>

enum { OFFLINE_ERROR = 1024 };

/* The settings of `serve`, as `serve` reads them. Afterwards what is damaged ends the process with code 1.
 * False: wrong use, which was said. */
bool offline_begin(struct config *config, const char *command, int argc, char **argv);
/* Says why on standard error. Returns the exit code. */
int offline_failed(const char *command, const char *error);
/* This version knows what a cluster of that level does. */
bool offline_supports_level(uint64_t level, const char *source, char error[OFFLINE_ERROR]);
/* Root can reach the directory of any service, which runs as another user: from here on what is made belongs
 * to the owner of data_dir, or of the folder that it will be made in. That user; 0: nothing has changed.
 * False with why in error. */
bool offline_become_owner(const char *data_dir, unsigned *user, char error[OFFLINE_ERROR]);
/* Says what else there is to say of a new cluster: to whom its files belong, and whether the clock that gave
 * it its place may be wrong. `last`: the newest entry that was there. */
void offline_print_notes(const struct state *state, uint64_t last, unsigned user);
/* Closes what is open. */
void offline_end(struct datadir *directory, struct datadir_contents *contents);

#endif
