/* Provides the machine's time zones, from tzdata in $TZDIR or /usr/share/zoneinfo. They are kept in
 * memory, so that no request waits for the disk. The built-in table is the fallback. */
#ifndef COORDD_ZONES_H
#define COORDD_ZONES_H

/* Call this before starting any thread. */
void zones_open(void);
/* Call this periodically, always from the same thread. It reloads the zones after tzdata was updated. */
void zones_tick(void);
void zones_close(void);

#endif
