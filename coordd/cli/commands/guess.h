/* Handles a first word that is not a command: `coordd NOUN VERB` calls an operation, and anything else gets
 * suggestions. */
#ifndef COORDD_CLI_GUESS_H
#define COORDD_CLI_GUESS_H

/* argv[0] is that word. Returns the exit code. */
int guess_command(int argc, char **argv);
/* Returns the name of the operation that a line such as `coordd lock release a` may mean, or NULL. */
const char *guess_shadowed_operation(const char *command, int argc, char **argv);

#endif
