/* Reads TZif files (RFC 8536), the compiled time zones of tzdata. */
#ifndef COORDD_COORD_CALENDAR_TZIF_H
#define COORDD_COORD_CALENDAR_TZIF_H

#include "coord/calendar/zone.h"

/* Converts a TZif file to the stored form of a zone (zone.h), valid from the time from_s on. Returns false
 * if the file is invalid or has transitions that the stored form cannot express. */
bool tzif_read(struct slice file, struct slice name, int64_t from_s, struct arena *arena,
               struct slice *stored);

#endif
