/* Files of compiled time zones (RFC 8536), as tzdata has them. */
#ifndef COORDD_COORD_CALENDAR_TZIF_H
#define COORDD_COORD_CALENDAR_TZIF_H

#include "coord/calendar/zone.h"

/* What is to be stored of a zone (zone.h) whose times from then on matter; false: the file is none, or has
 * changes that zone.h cannot tell. */
bool tzif_read(struct slice file, struct slice name, int64_t from_s, struct arena *arena,
               struct slice *stored);

#endif
