#include "storage/force_new_cluster.h"

#include "coord/coord.h"
#include "coord/event.h"
#include "coord/journal/journal.h"
#include "coord/store/key.h"
#include "coord/store/stored.h"

#include <stdio.h>

enum { CONVERTED_BYTES_MAX = 4 * 1024 * 1024 };

/* The history can be larger than the memory. If the disk is full, the last commit reports that. */
static void commit_part(void *state)
{
    if (state_commit(state)) rows_limit_buffer(state_rows(state), SIZE_MAX, NULL, NULL);
}

static void adopt_import(struct apply *apply, uint64_t gap, uint64_t fingerprint)
{
    struct key imported = key_numbered(KEY_IMPORTED, apply->index);
    rows_set_number(apply->rows, key_slice(&imported), fingerprint);
    coord_skip_revisions(apply, gap);
    journal_add(apply,
                &(struct journal_entry){.kind = JOURNAL_BACKUP,
                                        .path = SLICE("/cluster"),
                                        .reason = SLICE("begun_anew"),
                                        .detail = SLICE("a new cluster was created from an etcd snapshot")});
}

/* Converts the rows for the new cluster, as if by a log entry at index mark->applied. */
static void convert_rows(struct next_state *next, const struct state_mark *mark, uint64_t gap,
                         uint64_t fingerprint)
{
    struct arena arena = {0};
    struct apply apply;
    apply_begin(&apply, state_rows(next->state), &arena, mark->applied, mark->term, mark->time_ms);
    rows_limit_buffer(apply.rows, CONVERTED_BYTES_MAX, commit_part, next->state);
    if (fingerprint)
        adopt_import(&apply, gap, fingerprint);
    else
        coord_force_new_cluster(&apply, gap);
    rows_limit_buffer(apply.rows, SIZE_MAX, NULL, NULL);
    arena_free(&arena);
    state_adopt_mark(next->state, mark);
}

static uint64_t first_index(uint64_t applied, uint64_t now_ms)
{
    uint64_t index = first_index_at(now_ms);
    return index > applied ? index : applied + NEW_CLUSTER_GAP;
}

static bool check_clock(const struct state_mark *mark, uint64_t index, uint64_t now_ms, char *error,
                        size_t error_size)
{
    char now[FIRST_INDEX_TIME_SIZE], newest[FIRST_INDEX_TIME_SIZE];
    if (index <= NEW_CLUSTER_INDEX_MAX && mark->time_ms <= now_ms + NEW_CLUSTER_BEHIND_MS) return true;
    first_index_format_time(now_ms, now);
    first_index_format_time(mark->time_ms, newest);
    snprintf(error, error_size,
             "the clock of this machine shows %s, but the newest entry was written at %s; set the clock, "
             "then try again, because new fencing tokens are derived from the time",
             now, newest);
    return false;
}

static bool create(struct next_state *next, struct datadir_contents *contents, uint64_t cluster,
                   const struct raft_member *self, uint64_t fingerprint, uint64_t now_ms, char *error,
                   size_t error_size)
{
    struct state_mark mark = state_mark(next->state);
    uint64_t before = mark.applied;
    mark.applied = first_index(before, now_ms);
    if (!check_clock(&mark, mark.applied, now_ms, error, error_size)) return false;
    convert_rows(next, &mark, mark.applied - before, fingerprint);
    int full = state_commit(next->state);
    if (!full) next_state_sync(next);
    uint64_t term = contents->found.hard.term > mark.term ? contents->found.hard.term : mark.term;
    struct raftlog_beginning beginning = {.cluster = cluster,
                                          .index = mark.applied,
                                          .term = mark.term,
                                          .chain = (uint32_t)(cluster ^ cluster >> 32),
                                          .config = {.members = {*self}, .member_count = 1},
                                          .hard = {.term = term + 1, .commit = mark.applied}};
    beginning.config.members[0].membership = RAFT_VOTER;
    if (!full) full = next_state_switch(next, contents, beginning);
    if (full)
        snprintf(error, error_size, "the disk of %s is full; free some space and try again",
                 next->directory->path);
    return !full;
}

bool force_new_cluster(struct next_state *next, struct datadir_contents *contents, uint64_t cluster,
                       const struct raft_member *self, uint64_t now_ms, char *error, size_t error_size)
{
    return create(next, contents, cluster, self, 0, now_ms, error, error_size);
}

bool force_imported_cluster(struct next_state *next, struct datadir_contents *contents, uint64_t fingerprint,
                            uint64_t now_ms, char *error, size_t error_size)
{
    const struct raftlog_found *found = &contents->found;
    return create(next, contents, found->identity.cluster, &found->config.members[0], fingerprint, now_ms,
                  error, error_size);
}

/* There is no marker file, so this also recognizes directories that older versions restored. A recovered
 * member differs from a restored one in that it keeps its peer address. */
bool is_unused_restore(const struct datadir_contents *contents, struct restore_origin *origin)
{
    const struct raftlog_found *found = &contents->found;
    struct state_mark mark = state_mark(contents->state);
    if (found->entry_count || found->config.member_count != 1 || found->config.members[0].address[0])
        return false;
    struct key imported = key_numbered(KEY_IMPORTED, mark.applied);
    uint64_t fingerprint = rows_number(state_rows(contents->state), key_slice(&imported));
    *origin = (struct restore_origin){.first_index = mark.applied,
                                      .index = events_last_before(state_rows(contents->state), mark.applied),
                                      .term = mark.term,
                                      .time_ms = fingerprint ? fingerprint : mark.time_ms};
    return fingerprint || origin->index > COORD_EMPTY_REVISION;
}
