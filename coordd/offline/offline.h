/* Helpers shared by the commands that work directly on a data directory. */
#ifndef COORDD_OFFLINE_H
#define COORDD_OFFLINE_H

#include "coordd/config/config.h"
#include "storage/force_new_cluster.h"

#include <stdbool.h>

enum { OFFLINE_ERROR = 1024 };
#define OFFLINE_NO_SPACE                                                                                     \
    "the disk is full, or the process is out of address space (ulimit -v); free some space, or use another " \
    "--data-dir"

/* Returns true if any argument is --help. */
bool offline_wants_help(int argc, char **argv);
/* From now on, new files are private, and a fatal error such as corrupt data ends the process with exit code 1. */
void offline_prepare_process(void);
/* Also reads the settings in the same way as `coordd serve`. Prints a message and returns false on a usage error. */
bool offline_begin(struct config *config, const char *command, int argc, char **argv);
/* Prints the error to standard error and returns the exit code. */
int offline_failed(const char *command, const char *error);
/* Returns true if this version supports the cluster feature level. `source` names the backup or the
 * directory in the error message. */
bool offline_supports_level(uint64_t level, const char *source, char error[OFFLINE_ERROR]);
/* An operator may run these commands as root, while the service runs as a different user. In that case,
 * this function makes all files created from now on belong to the owner of data_dir, or of its parent if
 * data_dir does not exist yet, and stores that owner in *user. Otherwise *user is unchanged. Returns false
 * on failure, with the cause in `error`. */
bool offline_become_owner(const char *data_dir, unsigned *user, char error[OFFLINE_ERROR]);
/* Prints what the other nodes need to join the new cluster. `known` is the peer address in the data, or "". */
void offline_print_next_steps(const struct config *config, const char *known);
/* Prints notes about the new cluster: who owns its files, which writes it lacks, its access control, and a
 * warning if the clock, which determines its first revision, may be wrong. `last` is the index of the last
 * entry taken over from the old cluster. */
void offline_print_notes(struct state *state, uint64_t last, unsigned user, bool is_lossless);
/* Closes the state, the log and the directory, as far as they are open. `directory` may be NULL. */
void offline_end(struct datadir *directory, struct datadir_contents *contents);

#endif
