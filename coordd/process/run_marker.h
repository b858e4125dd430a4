/* Two empty files in the data directory that reveal a crash to the next process. `.running` exists while the node
 * runs. `.crashed` replaces it after a recorded crash, and stays until the node has reported that record. Errors
 * are ignored. Call these functions while the directory is locked. */
#ifndef COORDD_PROCESS_RUN_MARKER_H
#define COORDD_PROCESS_RUN_MARKER_H

#include <stdbool.h>

/* Returns a description of the previous process's crash, or NULL after a clean shutdown. */
const char *run_marker_create(const char *data_dir);
void run_marker_remove(void);
/* A signal handler may call this. */
void run_marker_set_crashed(const char *data_dir);
void run_marker_set_reported(void);

#endif
