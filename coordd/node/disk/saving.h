/* What a turn has to save, and the flush of it: a part of the node. */
#ifndef COORDD_NODE_DISK_SAVING_H
#define COORDD_NODE_DISK_SAVING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

struct saving {
    bool beside;       /* a flush of the log is under way beside the turns */
    uint64_t since_ms; /* the newest write */
    uint64_t write_us; /* which took so long, without a flush that is made beside */
    size_t bytes;      /* of its entries */
    size_t proposed;   /* bytes, for clients of this node, since then */
};

bool saving_turn(struct node *node); /* what the output says; false when the disk has no room */
/* For a flush beside the turns that takes very long: before the turn looks at the world, or it would answer
 * by times that have passed. */
void saving_wait(struct node *node);
void saving_poll(struct node *node); /* whether a flush beside the turns is over */
uint64_t saving_next_ms(const struct node *node);

#endif
