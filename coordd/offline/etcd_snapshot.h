/* The files that `etcdctl snapshot save` writes: a multiple of 512 bytes, followed by their SHA-256. The bytes are
 * a bbolt database if they come from etcd, and a padded backup if they come from coordd. */
#ifndef COORDD_OFFLINE_ETCD_SNAPSHOT_H
#define COORDD_OFFLINE_ETCD_SNAPSHOT_H

#include "coordd/offline/bolt.h"
#include "coordd/offline/offline.h"

enum { ETCD_SNAPSHOT_BLOCK = 512, ETCD_SNAPSHOT_HASH = 32 };

struct stored_lease {
    int64_t id, ttl_s;
};
extern const struct etcd_type etcd_stored_lease_type;

/* Hashes the bytes before `end`. Returns false if they cannot be read. */
bool etcd_snapshot_hash(int fd, uint64_t end, uint8_t hash[ETCD_SNAPSHOT_HASH]);
/* Verifies the hash of a file with `size` bytes. Returns 0 if it is wrong, and otherwise a number that identifies
 * the contents. */
uint64_t etcd_snapshot_fingerprint(int fd, uint64_t size);

struct etcd_snapshot {
    struct bolt bolt;
    uint64_t time_ms; /* the time that the imported events and leases get */
    /* Called after each record, when the rows may be committed. Returns false to stop the import. */
    bool (*progress)(void *context);
    void *context;
    /* The results. The history is complete after `floor`. */
    uint64_t revision, floor, keys, leases;
    struct buffer access; /* The report on users and roles, which the caller frees. */
    char fault[512];      /* the rest of a sentence about the file */
};

/* Fills empty rows from the database. Returns false and sets `fault` on failure. */
bool etcd_snapshot_import(struct etcd_snapshot *snapshot, struct rows *rows);

/* Its last step. Returns false if the users or roles are damaged. */
bool etcd_snapshot_import_access(struct etcd_snapshot *snapshot, struct rows *rows);
/* Appends the start of a name or a key in quotes, in a form that is safe for a terminal. */
void etcd_snapshot_quote(struct buffer *out, struct slice bytes);

#endif
