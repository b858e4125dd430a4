/* Finds the descendants of a process through /proc, and signals them. */
#ifndef COORDD_CLI_TREE_H
#define COORDD_CLI_TREE_H

#include <stdbool.h>
#include <sys/types.h>

/* Excludes the current descendants of this process from later calls of tree_signal on this process. They
 * may have been started by a shell before it executed coordd, or by an earlier command that has finished. */
void tree_exclude_existing(void);
/* Returns false if /proc is not mounted, or shows the process IDs of a different PID namespace. */
bool tree_is_visible(void);
/* Sends the signal to all descendants of `root`. Returns false if no process received it, which is always so
 * if the tree is not visible. */
bool tree_signal(pid_t root, int number);

#endif
