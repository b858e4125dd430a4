/* Signals that end a program, or are passed on to the command that it runs. They wait until they are asked
 * for, so none comes at a bad time. */
#ifndef COORDD_CLIENT_SIGNALS_H
#define COORDD_CLIENT_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

/* From the first call on. Without those that are ignored (nohup); with SIGCHLD. */
const sigset_t *signals_block(void);
/* True: it asks a program to end. */
bool signals_is_termination(int number);
/* As at the start: for a command. */
void signals_restore(void);
/* Ends this process by that signal, as its caller expects it. */
_Noreturn void signals_exit(int number);

#endif
