/* The commands that a node accepts even when it is overloaded, because rejecting them would keep other
 * clients waiting for a lock or make them repeat finished work. */
#ifndef COORDD_API_CALL_RELEASE_H
#define COORDD_API_CALL_RELEASE_H

#include "coord/operation.h"

/* Returns true if the command keeps or ends work (enum effect). A transaction does if it contains such a
 * command and no other write. */
bool command_releases(const struct operation *operation, const void *args);

#endif
