/* The time zones of this machine: tzdata in $TZDIR or /usr/share/zoneinfo, kept in memory, so that no request
 * waits for its disk. Without it, what is built in. */
#ifndef COORDD_ZONES_H
#define COORDD_ZONES_H

/* Before there are threads. */
void zones_open(void);
/* Now and then, by one thread: reads them again when the package was updated. */
void zones_tick(void);
void zones_close(void);

#endif
