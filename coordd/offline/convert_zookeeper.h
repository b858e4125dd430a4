/* Writes the znodes of a backup as a data directory for ZooKeeper. */
#ifndef COORDD_OFFLINE_CONVERT_ZOOKEEPER_H
#define COORDD_OFFLINE_CONVERT_ZOOKEEPER_H

#include "coordd/offline/convert.h"

bool convert_to_zookeeper(struct conversion *conversion);

#endif
