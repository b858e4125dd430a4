/* Runs one flush at a time in a background thread, so that the caller can continue with other work. The log
 * and the state each have a flusher. The simulator and the crash tests have their own implementations. */
#ifndef COORDD_STORAGE_FLUSHER_H
#define COORDD_STORAGE_FLUSHER_H

#include <stdbool.h>
#include <stdint.h>

struct flusher;

/* Creates a flusher. Its thread starts with the first flush. */
struct flusher *flusher_new(void);
/* No flush may be in progress. Accepts NULL. */
void flusher_free(struct flusher *flusher);

/* Starts a flush. The background thread calls `ended` when the flush has finished. The file must not be
 * written until flusher_end has returned. Returns false if the thread cannot be created. */
bool flusher_begin(struct flusher *flusher, int file, void (*ended)(void *context), void *context);
/* Does the same, but calls `flush` instead of flushing a file. */
bool flusher_begin_with(struct flusher *flusher, int (*flush)(void *subject), void *subject,
                        void (*ended)(void *context), void *context);
bool flusher_is_done(const struct flusher *flusher);
/* Waits for the flush. Returns the result of disk_sync or `flush`, and stores its duration in *took_us. */
int flusher_end(struct flusher *flusher, uint64_t *took_us);

#endif
