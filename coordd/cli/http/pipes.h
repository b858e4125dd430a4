/* Keeps credentials that can be read only once: standard input ("-"), pipes and FIFOs. Their content is copied
 * to an in-memory file, which this process and its descendants can read for as long as this process runs. */
#ifndef COORDD_CLI_PIPES_H
#define COORDD_CLI_PIPES_H

#include <stdbool.h>
#include <stddef.h>

/* Does nothing if `path` is NULL, is not a pipe, or has been kept already. `option` is for the message. */
bool pipe_keep(const char *option, const char *path, char *error, size_t error_size);
/* Returns the path of the copy if there is one, and otherwise `path`. */
const char *pipe_path(const char *path);
/* Replaces the path of the copy in a message with `path`, which is the name that the user knows. */
void pipe_rename(const char *path, char *message, size_t message_size);

#endif
