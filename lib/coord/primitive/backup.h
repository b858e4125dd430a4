/* GET /v1/snapshot: all rows of a node as a file. It is no operation of the state machine: the node that has
 * the client writes it (coordd/node/disk/backups.c). So it stands in no log, in no transaction and in no level of
 * the cluster, and is not among `primitives`; only the api routes it beside them. */
#ifndef COORDD_COORD_PRIMITIVE_BACKUP_H
#define COORDD_COORD_PRIMITIVE_BACKUP_H

#include "coord/operation.h"

extern const struct operation *const operation_backup; /* read like a QUERY, but without an apply */
extern const struct primitive backup_primitive;

#endif
