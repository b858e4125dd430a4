/* The protocol of --pipe, in which a wrapper lends its grant to the program at the other end of its standard input
 * and output. api/guide/any-language.md has the lines. Only the main process calls these functions, and none blocks
 * except pipe_wait.
 *
 * A wrapper cannot stop that program. It therefore ends a grant only after the program has answered or closed the
 * pipe, and otherwise lets the grant expire, which happens after every time that it has reported. */
#ifndef COORDD_CLI_PIPE_H
#define COORDD_CLI_PIPE_H

#include "coordd/cli/cli_args.h"

enum { PIPE_TEXT_MAX = 65537 }; /* One byte more than a result can have shows that it was too long. */

#define PIPE_OPTION                                                                                          \
    {                                                                                                        \
        "pipe", NULL, "Instead of COMMAND, serve the program on standard input and output; see below", true  \
    }

#define PIPE_HELP_ASK "An empty line asks for how many milliseconds the program may work; 0 means stop."
#define PIPE_HELP_HOLDER                                                                                     \
    "With --pipe, the first line of output is the fencing token, and closing the pipe ends the "             \
    "grant.\n" PIPE_HELP_ASK

/* What the program gets, which decides the answers that it may send. */
enum pipe_use { PIPE_FOR_HOLDER, PIPE_FOR_ONCE, PIPE_FOR_TASK };

enum pipe_answer {
    PIPE_WORKING, /* The program has not answered yet. */
    PIPE_DONE,
    PIPE_FAIL,
    PIPE_PERMANENT,
    PIPE_CLOSED,
    PIPE_UNREAD /* The program has closed the pipe without learning of the grant. */
};

/* Lends a grant to the program. `line` is its token or its task, without a line break. No reply exceeds `ttl_ms`,
 * although a member has no deadline. */
void pipe_begin(enum pipe_use use, struct slice line, uint64_t ttl_ms);
/* Returns when pipe_serve has something to do, when `other` is readable, or after `ms`. */
void pipe_wait(int other, int ms);
/* Handles the lines that have arrived. The program may work until the boot_ms time `until_ms`. A duration would be
 * too long if this process were paused before it reads a question. */
enum pipe_answer pipe_serve(const struct cli_args *args, uint64_t until_ms);
/* Returns the result or the error of the answer, truncated to PIPE_TEXT_MAX. */
struct slice pipe_text(void);

/* Returns true if the program can take another grant. Call it only while the program has none. */
bool pipe_is_ready(const struct cli_args *args);
/* Returns true if the program has sent a line that the protocol does not allow. It then gets no more output. */
bool pipe_is_malformed(void);
/* Detaches this process from the program. */
void pipe_detach(void);

#endif
