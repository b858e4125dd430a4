/* See load.h: ZooKeeper, by its C client, of which this is the kind without threads. A lock is the usual
 * recipe: an ephemeral sequential node below the lock's; who has the lowest number has the lock, and
 * everybody else watches the node before his own. A read is preceded by a sync, without which it may be old.
 */
#include "load.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/time.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

struct session {
    zhandle_t *handle;
    char lock[64], node[128]; /* the lock's node, and the client's own below it */
    bool done;
    int result;
};

static void done(int result, struct session *session)
{
    session->result = result;
    session->done = true;
}

static void on_event(zhandle_t *handle, int type, int state, const char *path, void *which)
{
    (void)handle, (void)type, (void)state, (void)path, (void)which;
}

static void on_done(int result, const void *which)
{
    done(result, (struct session *)which);
}

static void on_set(int result, const struct Stat *stat, const void *which)
{
    (void)stat;
    on_done(result, which);
}

static void on_get(int result, const char *bytes, int size, const struct Stat *stat, const void *which)
{
    (void)bytes, (void)stat;
    on_done(result ? result : size == (int)value_size ? ZOK : ZDATAINCONSISTENCY, which);
}

static void on_sync(int result, const char *path, const void *which)
{
    (void)path;
    if (result) on_done(result, which);
}

/* --- the recipe --- */

static void look(struct session *session);

static void on_gone(zhandle_t *handle, int type, int state, const char *path, void *which)
{
    (void)handle, (void)state, (void)path;
    if (type == ZOO_DELETED_EVENT) look(which);
}

static void on_watched(int result, const char *bytes, int size, const struct Stat *stat, const void *which)
{
    (void)bytes, (void)size, (void)stat;
    if (result == ZNONODE)
        look((struct session *)which); /* it went meanwhile */
    else if (result)
        on_done(result, which);
}

static void on_children(int result, const struct String_vector *names, const void *which)
{
    struct session *session = (struct session *)which;
    const char *own = session->node + strlen(session->lock) + 1, *before = NULL;
    for (int i = 0; !result && i < names->count; i++)
        if (strcmp(names->data[i], own) < 0 && (!before || strcmp(names->data[i], before) > 0))
            before = names->data[i];
    if (!before) {
        done(result, session);
        return;
    }
    char path[200];
    snprintf(path, sizeof path, "%s/%s", session->lock, before);
    result = zoo_awget(session->handle, path, on_gone, session, on_watched, session);
    if (result) done(result, session);
}

static void look(struct session *session)
{
    int result = zoo_aget_children(session->handle, session->lock, 0, on_children, session);
    if (result) done(result, session);
}

static void on_created(int result, const char *path, const void *which)
{
    struct session *session = (struct session *)which;
    if (result) {
        done(result, session);
        return;
    }
    snprintf(session->node, sizeof session->node, "%s", path);
    look(session);
}

static void ask(struct client *client)
{
    struct session *session = client->own;
    zhandle_t *handle = session->handle;
    int result = ZOK;
    char path[100];
    session->done = false;
    if (client->act == ACQUIRE) {
        snprintf(path, sizeof path, "%s/lock-", session->lock);
        result = zoo_acreate(handle, path, "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL | ZOO_SEQUENCE,
                             on_created, session);
    } else if (client->act == RELEASE) {
        result = zoo_adelete(handle, session->node, -1, on_done, session);
    } else if (client->act == PUT) {
        result = zoo_aset(handle, session->lock, value, (int)value_size, -1, on_set, session);
    } else {
        if (!client->skips_sync) result = zoo_async(handle, session->lock, on_sync, session);
        if (!result) result = zoo_aget(handle, session->lock, 0, on_get, session);
    }
    if (result) fprintf(stderr, "ZooKeeper: %s\n", zerror(result)), exit(1);
}

/* --- its loop --- */

static bool take(struct client *client)
{
    struct session *session = client->own;
    struct timeval wait;
    int fd, interest, result = zookeeper_process(session->handle, ZOOKEEPER_READ);
    if (!result) result = zookeeper_interest(session->handle, &fd, &interest, &wait); /* pings */
    if (result && result != ZNOTHING) fprintf(stderr, "ZooKeeper: %s\n", zerror(result)), exit(1);
    client->failed = session->done && session->result;
    if (client->failed) snprintf(client->connection.answer, 100, "ZooKeeper: %s", zerror(session->result));
    return session->done;
}

/* Until the answer to what was asked is there, or the session is: as its manual's loop. */
static int turn(struct session *session)
{
    struct timeval wait;
    int fd = -1, interest = 0;
    int result = zookeeper_interest(session->handle, &fd, &interest, &wait);
    if (result) return fd;
    struct pollfd wanted = {.fd = fd,
                            .events = (short)((interest & ZOOKEEPER_READ ? POLLIN : 0) |
                                              (interest & ZOOKEEPER_WRITE ? POLLOUT : 0))};
    poll(&wanted, 1, (int)(wait.tv_sec * 1000 + wait.tv_usec / 1000));
    zookeeper_process(session->handle, (wanted.revents & POLLIN ? ZOOKEEPER_READ : 0) |
                                           (wanted.revents & POLLOUT ? ZOOKEEPER_WRITE : 0));
    return fd;
}

static void on_made(int result, const char *path, const void *which)
{
    (void)path;
    on_done(result == ZNODEEXISTS ? ZOK : result, which);
}

static void open_session(struct client *client, int port, int epoll)
{
    struct session *session = calloc(1, sizeof *session);
    char host[32];
    snprintf(host, sizeof host, "127.0.0.1:%d", port);
    client->own = session;
    client->connection.answer = malloc(200);
    if (!session || !client->connection.answer) fail("malloc");
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    session->handle = zookeeper_init(host, on_event, 40000, NULL, NULL, 0);
    if (!session->handle) fail("zookeeper_init");
    double end = now_us() + 60e6;
    int fd = -1;
    snprintf(session->lock, sizeof session->lock, "/bench-%d-%d", (int)getpid(), client->lock);
    for (session->result = ZCONNECTIONLOSS;
         session->result && now_us() < end;) { /* busy servers drop who comes */
        while (zoo_state(session->handle) != ZOO_CONNECTED_STATE && now_us() < end) fd = turn(session);
        session->done =
            zoo_acreate(session->handle, session->lock, "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, on_made, session);
        while (!session->done && now_us() < end) fd = turn(session);
    }
    if (session->result)
        fprintf(stderr, "ZooKeeper gives no session: %s\n", zerror(session->result)), exit(1);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
    if (epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event)) fail("epoll_ctl");
}

const struct peer peer_zookeeper = {"zookeeper", open_session, ask, take};
