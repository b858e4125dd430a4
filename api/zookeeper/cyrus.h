/* The mechanisms DIGEST-MD5 and GSSAPI (Kerberos) of Cyrus SASL, as ZooKeeper's clients use them. The library is
 * loaded at run time, so that only its users need it. Use these functions from one thread at a time. */
#ifndef COORDD_API_ZOOKEEPER_CYRUS_H
#define COORDD_API_ZOOKEEPER_CYRUS_H

#include "base/buffer.h"

/* The strings must stay valid. */
struct zk_sasl_settings {
    const char *users_file;         /* NULL turns DIGEST-MD5 off. */
    const char *keytab, *principal; /* NULL turns GSSAPI off. The principal is SERVICE/HOST[@REALM]. */
    bool strips_host, strips_realm; /* from the principals of the default realm */
    /* Called, on the authenticating thread, if the users file has become invalid. */
    void (*report_users_file)(const char *fault);
};

struct zk_sasl_step {
    enum { ZK_SASL_PENDING, ZK_SASL_CONTINUES, ZK_SASL_SUCCEEDED, ZK_SASL_FAILED } status;
    struct slice token; /* for the client */
    struct slice text;  /* the client's identity after a success, or the reason for a failure */
};

static inline struct zk_sasl_step zk_sasl_failure(const char *why)
{
    return (struct zk_sasl_step){.status = ZK_SASL_FAILED, .text = slice_text(why)};
}

/* One authentication. It begins as a struct of zeroes. */
struct zk_cyrus {
    struct sasl_conn *connection;
    bool kerberos;
    struct buffer text;
};

bool zk_cyrus_load(const struct zk_sasl_settings *settings, char *error, size_t error_size);
struct zk_sasl_step zk_cyrus_step(struct zk_cyrus *cyrus, struct slice token);
void zk_cyrus_free(struct zk_cyrus *cyrus);

#endif
