/* See state_verify.h. */
#include "storage/state/state_verify.h"

#include "base/failure.h"
#include "storage/disk.h"
#include "storage/pages/page_survey.h"
#include "storage/remedy.h"
#include "storage/state/state_internal.h"
#include "storage/state/state_map.h"
#include "storage/state/state_view.h"

#include <errno.h>
#include <sys/mman.h>

struct verification {
    struct state *state;
    struct state_view *view;
    int descriptor;
};

static bool passes(void (*verify)(struct verification *), struct verification *verification, char *error,
                   size_t size)
{
    struct page_file *file = verification->state->stored.file;
    jmp_buf on_damage;
    file->on_damage = &on_damage;
    if (!setjmp(on_damage)) verify(verification);
    file->on_damage = NULL;
    if (verification->view) state_view_close(verification->view);
    return !*file->damage ||
           FAILURE(error, size, "%s is damaged: %s; check the disk, then " REMEDY, file->path, file->damage);
}

static void verify_pages(struct verification *verification)
{
    page_survey(verification->state->stored.file, verification->descriptor);
}

bool state_verify_pages(struct state *state, char *error, size_t error_size)
{
    struct page_file *file = state->stored.file;
    int descriptor = disk_open(file->path, false);
    if (descriptor == -ENOENT) return FAILURE(error, error_size, "%s is missing; " REMEDY, file->path);
    int64_t size = descriptor < 0 ? descriptor : disk_size(descriptor);
    void *map = size > 0 ? mmap(NULL, (size_t)size, PROT_READ, MAP_SHARED, descriptor, 0) : NULL;
    if (map == MAP_FAILED) size = -errno;
    if (size < 0 && descriptor >= 0) disk_close(descriptor);
    if (size == -ENOMEM) return FAILURE(error, error_size, STATE_MAP_TOO_LARGE, state->dir);
    if (size < 0)
        return FAILURE(error, error_size, "%s cannot be read: %s; check the disk and the permissions",
                       file->path, strerror((int)-size));
    if (map) madvise(map, (size_t)size, MADV_RANDOM);
    file->map = map;
    file->map_size = (size_t)size;
    bool valid = passes(verify_pages, &(struct verification){.state = state, .descriptor = descriptor}, error,
                        error_size);
    disk_close(descriptor);
    file->map_size = 0;
    if (map) munmap(map, (size_t)size);
    return valid;
}

static void verify_rows(struct verification *verification)
{
    struct state *state = verification->state;
    struct stored *stored = &state->stored;
    struct row_cursor cursor;
    uint64_t digest = 0, pieces = 0, saved_bytes;
    state_map_locate(stored);
    struct page_reader *reader = stored_reading(stored);
    page_file_expect(stored->file, stored_is_extended(reader, &saved_bytes) == (stored->pieces != 0),
                     "a table is missing");
    reader->scans = true;
    for (row_cursor_open(&cursor, reader); row_cursor_next(&cursor);) {
        digest += row_cursor_hash(&cursor);
        if (!row_is_packed(&cursor)) continue;
        packed_verify(&cursor);
        pieces += packed_of(cursor.record.body).pieces;
        if (reader->count == reader->capacity) row_cursor_drop_copies(&cursor);
    }
    reader->scans = false;
    page_file_expect(stored->file, pieces == reader->tables[TABLE_PIECES].entries,
                     "a piece belongs to no value");
    if (state->is_staged) {
        struct slice key, value;
        verification->view = state_view_open(state);
        for (digest = 0; state_view_next(verification->view, &key, &value);) digest += row_hash(key, value);
    }
    page_file_expect(stored->file, digest == state->mark.digest, "its rows do not match their digest");
    stored->scrub.committed = (struct scrub_digests){.expected = digest, .is_staged = state->is_staged};
    stored_end_reading(stored);
    /* The pages stay in the kernel's cache, but no longer count as memory of the process. */
    madvise((void *)stored->file->map, stored->file->map_size, MADV_DONTNEED);
}

bool state_verify_rows(struct state *state, char *error, size_t error_size)
{
    return passes(verify_rows, &(struct verification){.state = state}, error, error_size);
}
