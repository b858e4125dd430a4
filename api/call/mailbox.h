/* All communication between the API threads and the node thread. Calls and notices go to the node,
 * responses and stream batches come back, and the node publishes a read-only view of its status. */
#ifndef COORDD_API_CALL_MAILBOX_H
#define COORDD_API_CALL_MAILBOX_H

#include "api/call/call_parts.h"
#include "coord/access/access_admins.h"

enum notice_kind {
    /* The client of the call `number` has gone, or has finished reading its backup. The node cancels the
     * wait, ends the stream or drops the file. */
    NOTICE_GONE = 1,
    /* The response in `call` could not be delivered. The node undoes the grant, if the operation has an
     * undo, and frees the call. */
    NOTICE_UNDELIVERED,
    /* The command in `call` removes what an abandoned request has left behind. The node proposes it as its
     * own, without an access check, and frees the call. */
    NOTICE_CLEANUP,
    /* The reply to mailbox_ask_barrier. The API thread has submitted every request that it could have read
     * when it was asked. */
    NOTICE_BARRIER,
    NOTICE_STOP,     /* A signal has requested a shutdown. */
    NOTICE_CREDIT,   /* The client of the stream `number` has been sent another `bytes`. */
    NOTICE_PROGRESS, /* The stream `number` wants a "progress" message as soon as it has caught up. */
    NOTICE_ADMIN,    /* The admin tokens were loaded, and `admins` are the ones that this node now accepts. */
    /* The response to the backup call `number` is complete, and has `bytes`. That is 0 for a HEAD request. */
    NOTICE_BACKUP_SENT,
    /* The API thread has ended the hold stream `number`. Its client may still rely on the last keepalive. */
    NOTICE_HOLD_DROPPED,
};

struct notice {
    CHAIN_LINK(notice) link;
    enum notice_kind kind;
    uint64_t number; /* GONE, CREDIT, PROGRESS: the number of the call; BARRIER: that of the barrier */
    uint64_t bytes;  /* CREDIT */
    struct call *call;
    struct admin_ids admins; /* ADMIN */
};
CHAIN(notice_chain, notice);

/* Returns a zeroed call with a new number. */
struct call *call_new(void);
void call_free(struct call *call);

/* All but small responses are counted for the whole process (answers.c), from when the node has built them until
 * their calls are freed. */
void response_backlog_add(struct call *call);
void response_backlog_remove(struct call *call);
/* Returns true if a counted response takes a millisecond or more to encode. */
bool response_is_large(const struct call *call);
/* Returns true if so many bytes of large responses are unsent that the node should pause reads. */
bool response_backlog_is_full(void);

struct mailbox;
struct mailbox *mailbox_new(void);
void mailbox_free(struct mailbox *mailbox);

/* Passes calls to the node and wakes it once. They keep their order, except for large
 * ones. */
void mailbox_submit(struct mailbox *mailbox, struct call_chain calls);
/* The node frees the notice. */
void mailbox_notify(struct mailbox *mailbox, struct notice *notice);

/* mailbox_take returns what the API threads have sent, without blocking. Large commands are rationed:
 *
 * - It takes one, and further ones while their total size is at most `large_bytes`.
 * - It takes none if the previous call took some and other calls are waiting.
 * - If `large_bytes` is 0, it takes none, and they do not keep the descriptor readable.
 * - If a barrier notice is waiting, it takes all of them regardless. */
struct mail {
    struct call_chain calls;
    struct notice_chain notices;
};
struct mail mailbox_take(struct mailbox *mailbox, size_t large_bytes);
/* Returns the calls with OPERATION_SANDBOX, which mailbox_take leaves out. They wake the node like any other. */
struct call_chain mailbox_take_for_sandbox(struct mailbox *mailbox);
/* Wakes the node for work that is not in the mailbox. Any thread may call this. */
void mailbox_wake(struct mailbox *mailbox);
/* The descriptor is readable when there may be something to take, and stays so until that is taken. */
int mailbox_descriptor(const struct mailbox *mailbox);
/* These two replace a node that is not running. mailbox_reject_all fails the calls, discards the notices, and
 * returns how many of those were barriers with the number 0, which no node uses. */
void mailbox_wait(const struct mailbox *mailbox, int limit_ms);
size_t mailbox_reject_all(struct mailbox *mailbox, enum outcome outcome, const char *detail);

/* Returns calls with their responses to the API threads that submitted them. Each thread is woken at most
 * once. */
void mailbox_deliver(struct call_chain calls);
/* Passes stream batches to their API threads, in order. A stream's call must have been delivered before. */
void mailbox_post(struct batch_chain batches);
/* Asks every API thread for a NOTICE_BARRIER with this number. A thread sends it after it has read all of
 * its readable sockets, starting after this request. */
void mailbox_ask_barrier(struct mailbox *mailbox, uint64_t number);
/* Returns how many notices each mailbox_ask_barrier produces, which is the number of API threads. */
size_t mailbox_barrier_count(const struct mailbox *mailbox);

struct node_view;
void mailbox_show(struct mailbox *mailbox, const struct node_view *view);
struct node_view mailbox_view(struct mailbox *mailbox);

#endif
