/* The exports for other programs. The nginx export has the members that would be picked. The Prometheus
 * export also has failed members, so that Prometheus reports them as down. One invalid address would make
 * either program reject the whole list, so the exports omit such a member and name it. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_TEXT_H
#define COORDD_COORD_PRIMITIVE_GROUP_TEXT_H

#include "coord/primitive/group/group.h"

void group_nginx(struct apply *apply, const void *arguments);
void group_http_sd(struct apply *apply, const void *arguments);
void group_http_sd_all(struct apply *apply, const void *arguments);

#endif
