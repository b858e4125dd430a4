/* Reads many objects in few round trips. The caller adds its reads to a queue, and then takes their responses in the
 * same order. The reads of one batch run in any order, so a read that must follow another may be added only after the
 * caller has taken that one's response. */
#ifndef COORDD_CLI_READ_QUEUE_H
#define COORDD_CLI_READ_QUEUE_H

#include "coordd/cli/http/client.h"

struct queued_read {
    const char *operation;      /* the name of a GET whose path has one argument */
    struct slice name;          /* That argument. It must stay valid until the response is taken. */
    const char *option, *value; /* a further argument with a number or a boolean, or NULL */
};

/* A struct of zeroes is an empty queue. */
struct read_queue {
    struct buffer queue;   /* struct queued_read */
    size_t next;           /* the index of the read whose response is taken next */
    struct response batch; /* the latest batch */
    struct slice rest;     /* the responses of that batch that have not been taken */
    size_t taken;          /* how many usable responses the latest request has delivered */
};

void read_queue_add(struct read_queue *reads, struct queued_read read);
/* Takes the response to the oldest read. The result and `response` are those of client_send for its GET. */
bool read_queue_next(struct read_queue *reads, struct client *client, struct response *response);
void read_queue_free(struct read_queue *reads);

#endif
