/* The driver of ZooKeeper's C library; see README.md. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zookeeper/zookeeper.h>

static void on_event(zhandle_t *handle, int type, int state, const char *path, void *context)
{
    (void)handle, (void)context;
    if (type != ZOO_SESSION_EVENT)
        printf("event %d %s\n", type, path);
    else if (state == ZOO_EXPIRED_SESSION_STATE)
        puts("state expired");
    else
        puts(state == ZOO_CONNECTED_STATE ? "state connected" : "state disconnected");
}

static void on_created(int error, const char *path, const void *context)
{
    (void)context;
    if (error) exit(1);
    printf("reply %s\n", path);
}

static void on_done(int error, const void *context)
{
    on_created(error, "ok", context);
}

static void on_stat(int error, const struct Stat *stat, const void *context)
{
    (void)stat;
    on_done(error, context);
}

static void run_command(zhandle_t *handle)
{
    char command[8], path[256];
    if (scanf("%7s %255s", command, path) != 2) exit(0);
    if (strcmp(command, "create") == 0)
        zoo_acreate(handle, path, NULL, -1, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL_SEQUENTIAL, on_created, NULL);
    else if (strcmp(command, "delete") == 0)
        zoo_adelete(handle, path, -1, on_done, NULL);
    else
        zoo_aexists(handle, path, 1, on_stat, NULL);
}

/* The test sends a command only after the previous reply, so none waits in the buffer of stdin. */
int main(int argc, char **argv)
{
    if (argc != 3) return 2;
    setlinebuf(stdout);
    zhandle_t *handle = zookeeper_init(argv[1], on_event, (int)strtol(argv[2], NULL, 10), NULL, NULL, 0);
    while (handle) {
        struct pollfd inputs[] = {{.fd = -1}, {.fd = 0, .events = POLLIN}};
        struct timeval timeout;
        int interest = 0;
        zookeeper_interest(handle, &inputs[0].fd, &interest, &timeout);
        inputs[0].events = POLLIN | (interest & ZOOKEEPER_WRITE ? POLLOUT : 0);
        poll(inputs, 2, 100);
        int readable = inputs[0].revents & POLLIN, writable = inputs[0].revents & POLLOUT;
        zookeeper_process(handle, (readable ? ZOOKEEPER_READ : 0) | (writable ? ZOOKEEPER_WRITE : 0));
        if (inputs[1].revents) run_command(handle);
    }
    return 1;
}
