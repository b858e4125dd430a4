/* The API side of mailbox.h: the queues in which the node's responses wait for one API thread. Only api/
 * uses this header. */
#ifndef COORDD_API_CALL_INBOX_H
#define COORDD_API_CALL_INBOX_H

#include "api/call/mailbox.h"

#include <pthread.h>

/* The inbox of one API thread. It is part of that thread's dispatcher. */
struct api_loop {
    struct mailbox *mailbox;
    int event_fd; /* readable when something has arrived */
    pthread_mutex_t mutex;
    bool woken; /* event_fd has been written and not yet read. */
    struct call_chain calls;
    struct notice_chain barriers;
    struct batch_chain batches;
    struct call_chain staged_calls;    /* Only the node thread uses these, during one mailbox_deliver... */
    struct batch_chain staged_batches; /* ...and these, during one mailbox_post. */
    struct api_loop *next_staged;
};

/* Registers the inbox with the mailbox. It aborts if no file descriptor is left, so call it only at
 * startup. */
void inbox_open(struct api_loop *loop, struct mailbox *mailbox);
/* Unregisters the inbox and frees whatever is still in it. */
void inbox_close(struct api_loop *loop);

struct inbox {
    struct call_chain calls;      /* calls with their responses, in order */
    struct notice_chain barriers; /* requests for barriers, which go back through mailbox_notify */
    struct batch_chain batches;   /* in order; they must be handled after the calls */
};
struct inbox inbox_take(struct api_loop *loop);
/* Makes event_fd readable. Any thread may call this. */
void inbox_wake(struct api_loop *loop);

/* If the node's view is newer than *version, this updates *view and *version and returns true. */
bool mailbox_view_newer(struct mailbox *mailbox, uint64_t *version, struct node_view *view);

#endif
