/* Checks that max_hold ends a grant neither earlier than a client was promised nor much too late. */
#ifndef COORDD_TESTS_SIM_JUDGES_JUDGE_MAX_HOLD_H
#define COORDD_TESTS_SIM_JUDGES_JUDGE_MAX_HOLD_H

#include "tests/sim/judges/ledger.h"

/* A client has received a successful response to a request that it sent at `sent_ms`. */
void judge_max_hold_response(const struct call *call, uint64_t sent_ms);
/* A keepalive has allowed the client of a hold stream to continue until `until_ms`. */
void judge_max_hold_keepalive(const struct call *call, uint64_t token, uint64_t until_ms);
/* The log has ended the grant with the reason max_hold. */
void judge_max_hold_ended(struct grant *grant);

#endif
