/* Lets an RPC wait for a job of password.h. */
#ifndef COORDD_API_ETCD_PASSWORD_WAIT_H
#define COORDD_API_ETCD_PASSWORD_WAIT_H

#include "api/etcd/password.h"
#include "api/etcd/rpc.h"

/* The state of a method that needs bcrypt begins with this struct. Its `timer` is password_wait_poll, and its
 * `close` is password_wait_close. */
struct password_wait {
    struct password_job *job;
    void (*done)(struct rpc *rpc, struct slice result);
    uint64_t delay_ms;
};
/* If `job` is NULL, the RPC fails. */
void password_wait_begin(struct rpc *rpc, struct password_job *job,
                         void (*done)(struct rpc *rpc, struct slice result));
void password_wait_poll(struct rpc *rpc);
void password_wait_close(struct rpc *rpc);

#endif
