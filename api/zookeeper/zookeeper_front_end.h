/* The front end of ZooKeeper's client protocol. Its port needs a struct zookeeper_options. */
#ifndef COORDD_API_ZOOKEEPER_ZOOKEEPER_FRONT_END_H
#define COORDD_API_ZOOKEEPER_ZOOKEEPER_FRONT_END_H

#include <stdbool.h>
#include <stdint.h>

struct zookeeper_options {
    uint64_t timeout_min_ms, timeout_max_ms; /* of sessions */
    uint64_t data_max;                       /* of a znode, from ZNODE_DATA_MAX to ZNODE_LARGE_DATA_MAX */
    bool require_auth;
    const char *superuser; /* SCHEME:ID, or NULL */
    /* Logs why a client was rejected, because the protocol has no error messages. API threads call it. */
    void (*report)(const char *address, const char *why);
};

extern const struct front_end zookeeper_front_end;

#endif
