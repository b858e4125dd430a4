/* The simulated world has no pipes, so a backup on a full disk fails here. tests/process/test_backup_full_disk.py covers it. */
#include "storage/snapshot/backup_stream.h"

#include "base/check.h"

struct backup_stream *backup_stream_begin(const struct datadir *directory, struct state *state,
                                          const struct snapshot_place *place, const char **error)
{
    (void)directory;
    CHECK(!state_committing(state) && state_mark(state).applied == place->index);
    *error = "cannot create a pipe";
    return NULL;
}

struct backup_progress backup_stream_progress(const struct backup_stream *stream)
{
    CHECK(stream);
    return (struct backup_progress){0};
}

void backup_stream_spool(struct backup_stream *stream, struct spool *spool)
{
    CHECK(stream && spool);
}

void backup_stream_stop(struct backup_stream *stream, const char *why)
{
    CHECK(stream && why);
}

void backup_stream_end(struct backup_stream *stream)
{
    CHECK(stream);
}
