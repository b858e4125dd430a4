/* Keeps a supervisor's connections from its commands. libcurl does not open its sockets with O_CLOEXEC, and a command
 * must still get the descriptors that the wrapper's caller has passed. Both functions need /proc. */
#ifndef COORDD_CLI_DESCRIPTORS_H
#define COORDD_CLI_DESCRIPTORS_H

/* Records which descriptors are open now. */
void descriptors_note_inherited(void);
/* Makes exec close all other descriptors. It does nothing if none were recorded. */
void descriptors_hide_others(void);

#endif
