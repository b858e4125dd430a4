#include "coordd/cli/http/background.h"

#include "base/check.h"

#include <time.h>

enum { NS_PER_MS = 1000000, NS_PER_S = 1000000000 };

static void *send_request(void *context)
{
    struct background *background = context;
    background->succeeded = client_send(background->client, &background->request, &background->response);
    return NULL;
}

void background_send(struct background *background, const struct request *request)
{
    CHECK(!background->running);
    background->request = *request;
    background->running = pthread_create(&background->thread, NULL, send_request, background) == 0;
    if (!background->running) send_request(background);
}

void background_wait(struct background *background, uint64_t limit_ms)
{
    if (!background->running) return;
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    uint64_t ns = (uint64_t)until.tv_nsec + limit_ms * NS_PER_MS;
    until.tv_sec += (time_t)(ns / NS_PER_S);
    until.tv_nsec = (long)(ns % NS_PER_S);
    background->running = pthread_timedjoin_np(background->thread, NULL, &until) != 0;
}
