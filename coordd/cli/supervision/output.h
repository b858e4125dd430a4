/* Reads the standard output of a command. A filter such as tee can still write after the command has exited, and a
 * daemon can keep the pipe open indefinitely. */
#ifndef COORDD_CLI_OUTPUT_H
#define COORDD_CLI_OUTPUT_H

#include "base/buffer.h"

enum { OUTPUT_END_MS = 2000 }; /* how long to wait for the end of the output after the command has exited */

/* Passes the output of the nonblocking `*pipe` to `take`, until it ends or until the boot_ms time `until_ms`. Even
 * after that time, it reads what has already arrived. At the end, it closes the pipe and sets `*pipe` to -1. */
void output_read(int *pipe, uint64_t until_ms, void (*take)(void *context, struct slice chunk),
                 void *context);

#endif
