/* Commits the state to disk from time to time on a background thread, and then trims the log. Responses do
 * not wait for these commits, because the log already makes each entry durable.
 *
 * A commit ends at the start of a turn, and the next one begins at the end of a turn. The work in between can
 * therefore open a view of the state, even if the commits follow each other without a pause. */
#ifndef COORDD_NODE_DISK_COMMITTING_H
#define COORDD_NODE_DISK_COMMITTING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

struct committing {
    bool failed;            /* The last commit failed because the disk was full. */
    bool blocked;           /* A commit has failed, and later ones have not caught up with the changes yet. */
    uint64_t failed_index;  /* The applied index of the last commit if it was a retry and failed, or 0. */
    bool has_short_history; /* The newest commit is a retry of all changes, and the history was short. */
    size_t
        failed_bytes;   /* The buffer's memory at the last failure with a short history; 0 after a success. */
    bool at_limit;      /* The buffer has reached space_buffer_bytes_max, and that has been logged. */
    uint64_t due_ms;    /* When the next commit begins, unless much changes before. */
    size_t pages;       /* The size of the newest commit, in the pages of state_pages; 0 for a retry. */
    size_t limit_pages; /* The limit of the write buffer. Writes are slowed down from half of it. */
    /* As of the beginning of the newest commit: applying.bytes, and the cluster feature level. */
    uint64_t applied_bytes, level;
    uint64_t applying_ms; /* The time spent on applying since then. */
    bool was_large;       /* The newest commit was too large to be postponed. */
};

void committing_open(struct node *node);
/* Blocks on the commit if the write buffer is at its limit. Call it before the turn reads the clock. */
void committing_wait(struct node *node);
/* Checks whether the commit has finished. */
void committing_poll(struct node *node);
/* Begins a commit if that is due, or if much of the state has changed. */
void committing_tick(struct node *node);
/* Whether so much has changed during the current commit that new writes must be slowed down. */
bool committing_is_behind(const struct node *node);
/* Whether the node must not apply another entry before a commit has ended. That happens only on a full disk. */
bool committing_pauses_applying(const struct node *node);
uint64_t committing_next_ms(const struct node *node);
/* The callback with which a background commit or flush wakes the node thread. */
void committing_wake(void *mailbox);

#endif
