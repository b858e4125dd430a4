/* Sends one request at a time in a thread, so that the caller can prepare the next one meanwhile. */
#ifndef COORDD_CLI_BACKGROUND_H
#define COORDD_CLI_BACKGROUND_H

#include "coordd/cli/http/client.h"

#include <pthread.h>

/* While a request is running, the caller must not use the client, the request's buffers, or the results. */
struct background {
    struct client *client;
    struct request request;
    struct response response;
    bool succeeded, running;
    pthread_t thread;
};

/* If no thread can be created, the request has finished when this returns. */
void background_send(struct background *background, const struct request *request);
/* Waits until the request has finished, but no longer than this. */
void background_wait(struct background *background, uint64_t limit_ms);

#endif
