/* Passes single calls and batches to the functions of the mailbox, which take chains. */
#ifndef COORDD_TESTS_SUPPORT_CALLS_H
#define COORDD_TESTS_SUPPORT_CALLS_H

#include "api/call/mailbox.h"

static inline struct call_chain one_call(struct call *call)
{
    struct call_chain calls = {0};
    CHAIN_APPEND(&calls, call, link);
    return calls;
}

static inline struct batch_chain one_batch(struct stream_batch *batch)
{
    struct batch_chain batches = {0};
    CHAIN_APPEND(&batches, batch, link);
    return batches;
}

#endif
