/* Owns the free space of the data directory. It measures the space once in each turn, grades it for this node
 * and for a quorum, and grants it to the work that writes a second copy of the state. */
#ifndef COORDD_NODE_DISK_LEDGER_H
#define COORDD_NODE_DISK_LEDGER_H

#include <stdbool.h>
#include <stdint.h>

struct node;
struct spool;

/* Each level includes the ones before it. */
enum space_level {
    SPACE_AMPLE,
    SPACE_LOW,    /* An operator should act. */
    SPACE_SCARCE, /* Even the minimum history may not fit. */
    SPACE_FULL,   /* The disk or the memory map of the state takes no more data. */
};

/* SPACE_FOR_BACKUP includes the spools of outgoing streams. */
enum space_use { SPACE_FOR_BACKUP, SPACE_FOR_COMPACTION, SPACE_FOR_SNAPSHOT, SPACE_USES };

struct reservation {
    uint64_t bytes;    /* What its holder may still write. */
    uint64_t until_ms; /* Until then, the measurements may include the holder's copy. */
};

/* A struct of zeroes is ready for use. */
struct ledger {
    enum space_level level;
    enum space_level quorum_level;  /* The lowest level that a quorum of the voters does not exceed. */
    uint64_t full_ms;               /* When the level last reached SPACE_FULL. */
    bool disk_full;                 /* If this is false at SPACE_FULL, only the map is full. */
    bool map_full, map_critical;    /* See struct state_space. */
    uint64_t free_bytes;            /* The free space of the volume. */
    uint64_t low_bytes, low_due_ms; /* The threshold of SPACE_LOW, and when to compute it again. */
    bool lacks_task_room;           /* New tasks would use the reserve for grants and results. */
    bool lacks_result_room;         /* Results have used up that reserve, except for the part for grants. */
    uint64_t task_room_bytes;       /* The space that a quorum has above that reserve. */
    struct reservation reservations[SPACE_USES];
};

/* Call this in each turn, before any command is proposed. Returns whether the level has reached or left SPACE_FULL. */
bool ledger_measure(struct node *node);
/* Returns the space for new data, which includes the unused part of the state file. */
uint64_t ledger_available_bytes(const struct node *node);
/* Whether this leader is full, and expects a voter that has space to take over. */
bool ledger_awaits_successor(const struct node *node);
/* Whether this leader or its quorum is full, and no change of leader will help. */
bool ledger_cluster_is_full(const struct node *node);

/* Grants the space if it fits beside the other reservations. A reservation ends by itself with its copy. */
bool ledger_reserve(struct node *node, enum space_use use, uint64_t bytes);
/* Commits enlarge the state file, from `file_bytes`, while a stream reads it. Returns a spool for the stream's unread part
 * once that is the cheaper choice and it fits, and otherwise NULL. */
struct spool *ledger_grant_spool(struct node *node, uint64_t file_bytes, uint64_t unread_bytes);
/* Whether the log and the state need the space that backups hold. */
bool ledger_is_overdrawn(const struct node *node);
/* Whether a state and a log of that size fit only in place of this node's. */
bool ledger_fits_only_instead(const struct node *node, uint64_t bytes);
/* Whether a copy for that use distorts the measurements. */
bool ledger_has_copy(const struct node *node, enum space_use use);

#endif
