/* The processes that descend from another one. */
#ifndef COORDD_CLIENT_TREE_H
#define COORDD_CLIENT_TREE_H

#include <stdbool.h>
#include <sys/types.h>

/* What descends from this process now is left alone from now on: the shell that became coordd may have
 * started it, or a command that has ended. */
void tree_exclude_existing(void);
/* Sends the signal to all that descend from `root`. False: there was nobody who could get it. */
bool tree_signal(pid_t root, int number);

#endif
