/* Writes a snapshot for each client that requests a backup, and passes the file to the API thread. */
#ifndef COORDD_NODE_DISK_BACKUPS_H
#define COORDD_NODE_DISK_BACKUPS_H

#include "api/call/mailbox.h"
#include "storage/snapshot/backup_stream.h"

struct node;

/* A backup that an API thread is sending at the client's pace. */
struct backup_download {
    struct backup_download *next;
    uint64_t number; /* The number of the call. */
    int file;        /* The node's own descriptor, with which it can reclaim the space. -1 for a stream. */
    uint64_t index;  /* The last entry that the backup includes. */
    bool client_confirms; /* The client records the success itself. */
};

enum backup_shortage { SHORTAGE_NONE, SHORTAGE_OF_RESERVE, SHORTAGE_BLOCKS_LOG };

struct backups {
    struct call_chain calls;   /* The calls that wait for a backup. */
    struct snapshot *snapshot; /* The snapshot that is being written for the first of them. */
    bool unwanted;             /* That snapshot is to be discarded when its thread has stopped. */
    struct backup_download *downloads;
    struct backup_stream *stream;         /* Replaces the snapshot if the disk has no space for one. */
    uint64_t stream_call;                 /* The number of its call, which waits until the size is known. */
    enum backup_shortage stream_shortage; /* The state of the disk when the stream began. */
    uint64_t stream_file_bytes;           /* The size of the state file at that time. */
    bool stream_spools;
};

/* Called when a read is ready to run. Takes the call and returns true if it requests a backup and this node
 * has reached its min_revision. */
bool backups_take(struct node *node, struct call *call);
void backups_write(struct node *node);
/* Discards the snapshot in progress, because the state is about to be replaced. Its call keeps waiting, unless it is already downloading a stream. */
void backups_restart(struct node *node);
/* Handles NOTICE_BACKUP_SENT. Only now does the backup count as taken. */
void backups_sent(struct node *node, uint64_t number, uint64_t size);
/* Called when the request has ended. A backup that has not been sent by then counts as failed. */
void backups_download_ended(struct node *node, uint64_t number);
/* Ends a call that waits for its backup. */
void backups_client_gone(struct node *node, struct call *call);
/* Rejects all waiting calls. */
void backups_refuse(struct node *node, enum outcome outcome);
uint64_t backups_next_ms(const struct node *node);
void backups_close(struct node *node);

#endif
