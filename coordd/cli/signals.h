/* Handling of the signals that terminate the program or are forwarded to its child command. They are
 * blocked and read synchronously, so that none interrupts the program at an unsafe point. */
#ifndef COORDD_CLI_SIGNALS_H
#define COORDD_CLI_SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>

/* Blocks these signals on the first call, and returns their set. The set includes SIGCHLD and excludes
 * signals that were inherited as ignored, as under nohup. */
const sigset_t *signals_block(void);
/* Returns true if the signal asks the program to terminate. */
bool signals_is_termination(int number);
/* Restores the original signal mask and SIGCHLD action, for use before executing a command. */
void signals_restore(void);
/* Terminates this process by the given signal, so that its parent sees the expected wait status. */
_Noreturn void signals_exit(int number);
/* Writes a wait status as "exit status N" or "killed by signal N". */
void signals_describe_status(int status, char *text, size_t size);

#endif
