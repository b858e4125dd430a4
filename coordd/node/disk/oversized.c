/* See oversized.h. */
#include "coordd/node/disk/oversized.h"

#include "base/check.h"
#include "base/resource.h"
#include "coord/store/stored.h"
#include "coordd/process/log.h"
#include "coordd/node/applying.h"
#include "coordd/node/context.h"
#include "storage/state/state_copy.h"

#include <stdio.h>

/* The note is outdated if the entry has been applied, or if the log has been replaced. */
static bool is_pending(const struct node *node, const struct oversized_note *note)
{
    const struct raftlog_found *found = &node->contents.found;
    return note->index > state_mark(node->contents.state).applied && note->index > found->base_index &&
           note->index - found->base_index <= found->entry_count &&
           found->entries[note->index - found->base_index - 1].term == note->term;
}

static void commit_copy(void *copy)
{
    if (state_commit(copy))
        fatal("the disk is too full to apply a very large log entry; no data is lost: enlarge the disk, and "
              "start the node again");
}

static void replay(struct node *node, struct state *copy, uint64_t last)
{
    struct arena arena = {0};
    struct raft_entry entry;
    rows_limit_buffer(state_rows(copy), write_buffer_maximum(), commit_copy, copy);
    for (uint64_t index = state_mark(copy).applied + 1; index <= last; index++) {
        CHECK(raftlog_read(node->contents.log, index, &arena, &entry) == 0);
        applying_entry(node, copy, &entry, false);
        arena_reset(&arena);
    }
    arena_free(&arena);
    rows_limit_buffer(state_rows(copy), SIZE_MAX, NULL, NULL);
    commit_copy(copy);
    state_sync(copy);
}

/* Returns the cause of a failure, or NULL. */
static const char *apply_to_copy(struct node *node, struct state_copy *copy, uint64_t last)
{
    if (state_copy_wait(copy) != COPY_READY) return state_copy_error(copy);
    replay(node, state_copy_state(copy), last);
    return state_copy_switch(copy, &node->contents) ? "the disk is full" : NULL;
}

static bool apply_on_disk(struct node *node, uint64_t index, char *error, size_t error_size)
{
    LOG(WARN, "applying a very large log entry to a copy of the state", {"index", log_number(index)});
    struct state_copy *copy =
        state_commit(node->contents.state) ? NULL : state_copy_begin(node->directory, node->contents.state);
    const char *failure = copy ? apply_to_copy(node, copy, index) : "the copy cannot be started";
    if (failure)
        snprintf(error, error_size,
                 "cannot apply log entry %llu to a copy of the state (%s); free some disk space",
                 (unsigned long long)index, failure);
    if (copy) state_copy_end(copy);
    return !failure;
}

bool oversized_resume(struct node *node, char *error, size_t error_size)
{
    struct oversized_note note = {.directory = node->settings.data_dir};
    if (!oversized_note_find(&note)) return true;
    if (is_pending(node, &note) && !apply_on_disk(node, note.index, error, error_size)) return false;
    oversized_note_remove(&note);
    return true;
}
