/* Requests to a cluster. Any node takes any of them: one that fails is asked of the next node, in a way that
 * does it once. */
#ifndef COORDD_CLIENT_CLIENT_H
#define COORDD_CLIENT_CLIENT_H

#include "base/buffer.h"
#include "coordd/secret_file.h"

struct json_t; /* of jansson */

enum { CLIENT_RETRY_MS = 30000 }; /* for nodes that are busy, or without a leader */

struct cluster {
    const char *endpoints; /* "https://n1:7400,unix:/run/coordd.sock"; NULL or "": the node of this machine */
    const char *ca;        /* a file of certificates to trust; NULL: those of the system */
    const char *cert, *key; /* files: this client's certificate; NULL: none */
    const char *token_file; /* NULL: the environment's COORDD_TOKEN, if there is one */
    struct secret token;    /* as it was read last: the file may be a pipe, or gone for a moment */
    size_t preferred_node;  /* which of them answered last: it is asked first */
};

struct request {
    const char *method; /* NULL: GET */
    const char *target; /* "/v1/locks/deploy?..." */
    struct slice body;
    const char *accept;         /* NULL: application/json */
    const char *fence;          /* for Coord-Fence, or NULL */
    bool idempotent;            /* is not done twice when it is sent twice, so it needs no Idempotency-Key */
    bool no_retry_on_rejection; /* an operation that says no is not asked again (answer_refuses) */
    uint64_t wait_ms;           /* how long it may wait at the node */
    uint64_t
        attempt_ms; /* how long a node may take beyond that, 0: 5 s; no longer is the pause between tries */
    uint64_t until_ms; /* of boot_ms: when the last try begins. 0: for CLIENT_PATIENCE_MS, and not when
                        * there is no node at all */
    /* Takes the body of a success, which may have no end, instead of the answer. False: no more of it. A body
     * that breaks off is not asked for again. */
    bool (*on_data)(void *context, struct slice chunk);
    void *context;
};

struct response {
    long status;         /* of HTTP; 0: there is none */
    struct buffer body;  /* with a NUL behind it */
    struct json_t *json; /* the body when it is JSON, else NULL */
    uint64_t sent_ms;    /* of boot_ms: when the request was sent that was answered */
    bool complete;       /* the body did not break off */
    bool tls_failed;     /* a node is running, but its certificate or this client's was rejected */
    bool locked_out;     /* all nodes have rejected this client's certificate for CLIENT_PATIENCE_MS */
    char reason[1024];   /* there is no success; for people */
};

/* Milliseconds of a clock that goes on while the machine sleeps. */
uint64_t boot_ms(void);
/* The earlier of two times, the shorter of two spans. */
static inline uint64_t min_ms(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

struct client;

/* NULL with the reason in error. */
struct client *client_open(struct cluster *cluster, char *error, size_t error_size);
void client_close(struct client *client);
size_t client_node_count(const struct client *client); /* how many it knows */
const char *client_node(const struct client *client);  /* which is asked */

/* While the client waits for anything, `attend` is called: when one of `fds` can be read (-1: none; they are
 * looked up each time), and after as many ms as it returned. Below 0: the client gives up what it does. */
void client_set_poll_hook(struct client *client, const int fds[2], int (*poll_hook)(void *context),
                          void *context);

/* True: status 200 to 299. The answer is overwritten, and freed by the caller. */
bool client_send(struct client *client, const struct request *request, struct response *response);
void response_free(struct response *response);
/* What to append to `why` when a command fails; may be "". */
const char *response_hint(const struct response *response);
/* NULL: it is no JSON. */
struct json_t *client_json(struct slice text);
/* The operation itself says no, whatever the status: a rate is reached, a breaker is open. */
bool response_is_rejection(const struct response *response);
/* A member of the answer that is a text, else "". */
const char *response_string(const struct response *response, const char *name);
uint64_t response_number(const struct response *response, const char *name); /* else 0 */

/* Sleeps until then, attending. */
void client_pause(struct client *client, uint64_t until_ms);

/* Adds to a target; each %s is percent-encoded. For after client_open. */
void target_add(struct buffer *target, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Begins a parameter: "?name=" or "&name=". */
void target_parameter(struct buffer *target, const char *name);
/* As a text, until more is added. */
const char *target_text(struct buffer *target);

#endif
