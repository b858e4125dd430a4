/* See sasl.h. Only the worker uses Cyrus SASL, and only the worker frees an authentication. */
#include "api/zookeeper/sasl.h"

#include "base/chain.h"
#include "base/check.h"
#include "base/memory.h"
#include "coord/activity.h"

#include <pthread.h>
#include <stdio.h>
#include <sys/prctl.h>

enum { TOKEN_BYTES_MAX = 64 * 1024 }; /* Active Directory's tickets have up to 48,000 bytes. */

struct zk_sasl {
    CHAIN_LINK(zk_sasl) link;
    enum { IDLE, QUEUED, FINISHED } state; /* It stays in the queue while its step runs. */
    bool abandoned;
    struct buffer token;
    struct zk_cyrus cyrus;
    struct zk_sasl_step step;
};

static struct {
    pthread_t thread;
    bool running;
    pthread_mutex_t mutex; /* for the rest, and for each `state` and `abandoned` */
    pthread_cond_t changed;
    bool stopping;
    CHAIN(, zk_sasl) queue;
} worker = {.mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static void serve(struct zk_sasl *sasl)
{
    activity_turn();
    if (!sasl->abandoned) {
        pthread_mutex_unlock(&worker.mutex);
        sasl->step = zk_cyrus_step(&sasl->cyrus, buffer_slice(&sasl->token));
        pthread_mutex_lock(&worker.mutex);
    }
    CHAIN_REMOVE(&worker.queue, sasl, link);
    buffer_free(&sasl->token);
    sasl->state = FINISHED;
    if (!sasl->abandoned) return;
    zk_cyrus_free(&sasl->cyrus);
    free(sasl);
}

static void *work(void *unused)
{
    prctl(PR_SET_NAME, "sasl");
    pthread_mutex_lock(&worker.mutex);
    while (worker.queue.first || !worker.stopping) {
        if (worker.queue.first)
            serve(worker.queue.first);
        else
            pthread_cond_wait(&worker.changed, &worker.mutex);
    }
    pthread_mutex_unlock(&worker.mutex);
    return unused;
}

bool zk_sasl_open(const struct zk_sasl_settings *settings, char *error, size_t error_size)
{
    if (!settings->users_file && !settings->keytab) return true;
    if (!zk_cyrus_load(settings, error, error_size)) return false;
    worker.running = pthread_create(&worker.thread, NULL, work, NULL) == 0;
    if (!worker.running) snprintf(error, error_size, "cannot create the thread for SASL");
    return worker.running;
}

void zk_sasl_close(void)
{
    if (!worker.running) return;
    pthread_mutex_lock(&worker.mutex);
    worker.stopping = true;
    pthread_cond_signal(&worker.changed);
    pthread_mutex_unlock(&worker.mutex);
    CHECK(pthread_join(worker.thread, NULL) == 0);
}

static void enqueue(struct zk_sasl *sasl)
{
    sasl->state = QUEUED;
    CHAIN_APPEND(&worker.queue, sasl, link);
    pthread_cond_signal(&worker.changed);
}

struct zk_sasl_step zk_sasl_step(struct zk_sasl **sasl, struct slice token)
{
    struct zk_sasl_step step = {.status = ZK_SASL_PENDING};
    if (!worker.running)
        return zk_sasl_failure("the client uses SASL; set --zookeeper-users-file or --zookeeper-keytab");
    if (token.size > TOKEN_BYTES_MAX) return zk_sasl_failure("a SASL token is too large");
    if (!*sasl) *sasl = memory_new(sizeof **sasl);
    pthread_mutex_lock(&worker.mutex);
    if ((*sasl)->state == IDLE) {
        buffer_add_slice(&(*sasl)->token, token);
        enqueue(*sasl);
    } else if ((*sasl)->state == FINISHED) {
        (*sasl)->state = IDLE;
        step = (*sasl)->step;
    }
    pthread_mutex_unlock(&worker.mutex);
    return step;
}

void zk_sasl_free(struct zk_sasl *sasl)
{
    if (!sasl) return;
    pthread_mutex_lock(&worker.mutex);
    sasl->abandoned = true;
    if (sasl->state != QUEUED) enqueue(sasl);
    pthread_mutex_unlock(&worker.mutex);
}
