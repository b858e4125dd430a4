/* Turns a lack of memory into a usage error. It uses no estimate, which would also reject input that fits. */
#ifndef COORDD_CLI_SETTINGS_MEMORY_GUARD_H
#define COORDD_CLI_SETTINGS_MEMORY_GUARD_H

#define MEMORY_GUARD_ADVICE "apply fewer objects in one run, or give the command more memory"

/* Between these calls, a failed allocation ends the command with the message that nothing was changed. */
void memory_guard_begin(void);
void memory_guard_end(void);

/* Between these calls, an allocation fails shortly before a container would kill the process. The cap also counts
 * untouched memory, so it suits the parser, but not the stacks of threads or the buffers that read a file. */
void memory_guard_cap(void);
void memory_guard_uncap(void);

#endif
