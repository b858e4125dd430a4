/* Reports the state of the process to systemd, or to any supervisor that sets NOTIFY_SOCKET. See
 * sd_notify(3). */
#ifndef COORDD_NOTIFY_H
#define COORDD_NOTIFY_H

/* Sends one or more lines such as "READY=1" or "STOPPING=1". Does nothing if NOTIFY_SOCKET is not set. */
void notify(const char *state);

#endif
