/* The runs of a node, and the newest ones of others that it has met; coordd/node/cluster/incarnation.c has what they are
 * for.
 *
 * A run has a number, one higher than that of the run before, and a random id. They lie in the file `runs` of
 * the data directory, twice, a block each, written in turn: a write that a crash tears leaves the other copy.
 * Numbers are little-endian, what is unused is zero:
 *
 *   0 edition u64: the higher one counts   8 own runs, the newest first: number u64, id u64
 *   520 others: node u64, number u64, id u64   904 CRC-32C u32 of all before
 *
 * Version 0.1.0 does not look at the file. Without it, or when both copies are damaged, the node has no runs:
 * to others it looks like data of the time before. */
#ifndef COORDD_STORAGE_INCARNATION_FILE_H
#define COORDD_STORAGE_INCARNATION_FILE_H

#include <stdbool.h>
#include <stdint.h>

enum { INCARNATIONS_KEPT = 32, INCARNATION_PEERS_MAX = 16 };

struct incarnation {
    uint64_t number, id; /* id 0: none */
};

struct incarnations {
    uint64_t edition;
    struct incarnation own[INCARNATIONS_KEPT]; /* the newest first */
    struct {
        uint64_t node; /* 0: nobody */
        struct incarnation newest;
    } met[INCARNATION_PEERS_MAX];
};

/* Adds a run of this node; the oldest one is forgotten when there are many. */
void incarnations_add(struct incarnations *runs, uint64_t id);
/* It is one of this node's, or older than all that are kept. */
bool incarnations_contain(const struct incarnations *runs, struct incarnation run);

/* An open file of runs. */
struct incarnation_file {
    char directory[512];
    bool is_open; /* else the disk was full when it was to be made */
    int file;
};

/* Reads what the directory has; makes room for it when it has none yet and there is room. False with one line
 * for the operator in error: the disk fails. */
bool incarnation_file_open(struct incarnation_file *file, const char *directory, struct incarnations *runs,
                           char *error, unsigned long error_size);
/* Durable when this returns true. False: the disk is full, and what was there is there. */
bool incarnation_file_save(struct incarnation_file *file, struct incarnations *runs);
void incarnation_file_close(struct incarnation_file *file);

#endif
