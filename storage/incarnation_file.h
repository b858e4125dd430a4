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

enum { RUNS_KEPT = 32, RUNS_MET = 16 };

struct node_run {
    uint64_t number, id; /* id 0: none */
};

struct runs {
    uint64_t edition;
    struct node_run own[RUNS_KEPT]; /* the newest first */
    struct {
        uint64_t node; /* 0: nobody */
        struct node_run newest;
    } met[RUNS_MET];
};

/* Adds a run of this node; the oldest one is forgotten when there are many. */
void runs_add(struct runs *runs, uint64_t id);
/* It is one of this node's, or older than all that are kept. */
bool runs_have(const struct runs *runs, struct node_run run);

/* An open file of runs. */
struct runs_file {
    char directory[512];
    bool is_open; /* else the disk was full when it was to be made */
    int file;
};

/* Reads what the directory has; makes room for it when it has none yet and there is room. False with one line
 * for the operator in error: the disk fails. */
bool runs_open(struct runs_file *file, const char *directory, struct runs *runs, char *error,
               unsigned long error_size);
/* Durable when this returns true. False: the disk is full, and what was there is there. */
bool runs_save(struct runs_file *file, struct runs *runs);
void runs_close(struct runs_file *file);

#endif
