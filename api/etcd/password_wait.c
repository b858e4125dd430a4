#include "api/etcd/password_wait.h"

enum { DELAY_MAX_MS = 200 };

void password_wait_begin(struct rpc *rpc, struct password_job *job,
                         void (*done)(struct rpc *rpc, struct slice result))
{
    *(struct password_wait *)rpc_state(rpc) = (struct password_wait){job, done, 1};
    if (job)
        rpc_set_timer(rpc, 1);
    else
        rpc_finish(rpc, ETCD_TOO_MANY_REQUESTS);
}

void password_wait_poll(struct rpc *rpc)
{
    struct password_wait *wait = rpc_state(rpc);
    struct slice result;
    if (wait->delay_ms < DELAY_MAX_MS) wait->delay_ms += 1 + wait->delay_ms / 8;
    if (password_job_result(wait->job, &result))
        wait->done(rpc, result);
    else
        rpc_set_timer(rpc, wait->delay_ms);
}

void password_wait_close(struct rpc *rpc)
{
    password_job_free(((struct password_wait *)rpc_state(rpc))->job);
}
