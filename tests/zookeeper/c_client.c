/* Sends a pipeline with ZooKeeper's C library to the address in its argument, and prints what arrives. */
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <zookeeper/zookeeper.h>

static bool finished;

static void on_event(zhandle_t *handle, int type, int state, const char *path, void *context)
{
    (void)handle, (void)state, (void)context;
    if (type != ZOO_SESSION_EVENT) printf("event %d %s\n", type, path);
}

static void on_created(int error, const char *path, const void *context)
{
    (void)context;
    printf("create: %s\n", error ? zerror(error) : path);
}

static void on_data(int error, const char *data, int size, const struct Stat *stat, const void *is_last)
{
    if (error)
        printf("get: %s\n", zerror(error));
    else
        printf("get: %.*s, version %d, children %d\n", size, data, stat->version, stat->numChildren);
    finished = is_last != NULL;
}

static void on_multi(int error, const void *context)
{
    (void)context;
    printf("multi: %s\n", zerror(error));
}

static void step(zhandle_t *handle)
{
    struct pollfd socket = {.fd = -1};
    struct timeval timeout;
    int interest = 0;
    zookeeper_interest(handle, &socket.fd, &interest, &timeout);
    socket.events = POLLIN | (interest & ZOOKEEPER_WRITE ? POLLOUT : 0);
    poll(&socket, 1, 100);
    zookeeper_process(handle, (socket.revents & POLLIN ? ZOOKEEPER_READ : 0) |
                                  (socket.revents & POLLOUT ? ZOOKEEPER_WRITE : 0));
}

int main(int argc, char **argv)
{
    zhandle_t *handle = argc == 2 ? zookeeper_init(argv[1], on_event, 40000, NULL, NULL, 0) : NULL;
    if (!handle) return 1;
    while (zoo_state(handle) != ZOO_CONNECTED_STATE) step(handle);
    zoo_add_auth(handle, "digest", "a:b", 3, NULL, NULL);
    for (int i = 0; i < 2; i++)
        zoo_acreate(handle, "/a", "one", 3, &ZOO_CREATOR_ALL_ACL, 0, on_created, NULL);
    zoo_acreate(handle, "/a/n", NULL, -1, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL_SEQUENTIAL, on_created, NULL);
    zoo_aget(handle, "/a", 1, on_data, NULL);
    zoo_op_t parts[2];
    zoo_op_result_t results[2];
    zoo_set_op_init(&parts[0], "/a", "two", 3, 0, NULL);
    zoo_delete_op_init(&parts[1], "/a/n0000000000", -1);
    for (int i = 0; i < 2; i++) zoo_amulti(handle, 2, parts, results, on_multi, NULL);
    zoo_aget(handle, "/a", 0, on_data, &finished);
    while (!finished) step(handle);
    zookeeper_close(handle);
    return 0;
}
