/* Warns when `coordd import-zookeeper` brings ACLs into a cluster whose HTTP API does not enforce them. */
#ifndef COORDD_CLI_COMMANDS_IMPORT_ACCESS_H
#define COORDD_CLI_COMMANDS_IMPORT_ACCESS_H

#include "coord/primitive/znode/znode_transfer.h"
#include "coordd/cli/cli_args.h"

bool import_is_protected(const struct znode_copy *znode);
/* Call this if any znode is protected, while `client` has no request in flight. */
void import_warn_if_open(const struct cli_args *args, struct client *client);

#endif
