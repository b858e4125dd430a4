/* Commits the state to disk from time to time, and then trims the log. Responses do not wait for these
 * commits, because the log already makes each entry durable. */
#ifndef COORDD_NODE_DISK_COMMITTING_H
#define COORDD_NODE_DISK_COMMITTING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

struct committing {
    bool blocked;              /* The last commit failed because the disk was full. */
    uint64_t last_ms;          /* When the last commit or attempt ended. */
    uint64_t took_ms;          /* How long it took. */
    uint64_t large_bytes_seen; /* apply.large_bytes at that time. */
};

void committing_open(struct node *node);
/* Commits the state if that is due, or if much of it has changed. */
void committing_tick(struct node *node);
uint64_t committing_due_ms(const struct node *node);

#endif
