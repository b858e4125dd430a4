/* Reads many objects in few round trips. The caller adds its reads to a queue, and then takes their responses in the
 * same order. The reads of one batch run in any order, so a read that must follow another may be added only after the
 * caller has taken that one's response. */
#ifndef COORDD_CLI_READ_QUEUE_H
#define COORDD_CLI_READ_QUEUE_H

#include "coordd/cli/http/client.h"

enum { READ_OPTIONS_MAX = 3 };

/* Its strings must stay valid until the response is taken. */
struct queued_read {
    const char *operation; /* the name of a GET whose path has one argument */
    struct slice name;     /* that argument */
    struct {
        const char *name, *value; /* The value is written as in a URL. NULL omits the option. */
    } options[READ_OPTIONS_MAX];
};

/* A struct of zeroes is an empty queue. */
struct read_queue {
    struct buffer queue;   /* struct queued_read */
    size_t next;           /* the index of the read whose response is taken next */
    struct response batch; /* the latest batch */
    struct slice rest;     /* the responses of that batch that have not been taken */
    size_t taken;          /* how many usable responses the latest request has delivered */
    unsigned failures;     /* how many batches in a row have failed as a whole */
    uint64_t retry_ms;     /* how long a read is retried; 0: as long as any request */
};

void read_queue_add(struct read_queue *reads, struct queued_read read);
/* Takes the response to the oldest read. The result and `response` are those of client_send for its GET. */
bool read_queue_next(struct read_queue *reads, struct client *client, struct response *response);
/* Drops the oldest read. */
void read_queue_skip(struct read_queue *reads);
/* Returns false once batches are no longer tried, for example because a proxy blocks them. */
bool read_queue_batches(const struct read_queue *reads);
void read_queue_free(struct read_queue *reads);

#endif
