/* Records each crash and endless loop of this process, and then lets the process end. */
#ifndef COORDD_CRASH_CRASH_H
#define COORDD_CRASH_CRASH_H

/* Call this once, before any thread is created and before the state is opened. `command` is a literal for the
 * records. `last_step` runs in the signal handler, after the record has been published. */
void crash_watch(const char *command, const char *data_dir, void (*last_step)(const char *data_dir));

#endif
