/* Who lives, and what each was told: the judge of what clients believe. `who` names whoever asks: a client,
 * or one of its streams; the same name again is the same one, which goes on believing what it was told
 * before. */
#ifndef COORDD_TESTS_SIM_JUDGES_BELIEVERS_H
#define COORDD_TESTS_SIM_JUDGES_BELIEVERS_H

#include "tests/sim/sim.h"

void believers_ask(unsigned who, const struct call *call); /* sent, at world.now_ms */
void believers_told(unsigned who, const struct call *call, uint64_t sent_ms);
/* A line of a stream that holds something: "held", "released", "lost" ... */
void believers_heard(unsigned who, const struct call *call, const char *type, uint64_t token);
/* Whether the client of that stream has a deadline from a keepalive that has not passed yet. */
void believers_set_deadline(const struct call *call, bool pending);
bool believers_has_deadline(const struct call *call);
/* It waits for that answer no more: it left, or its connection broke. It still lives, and may ask again. */
void believers_left(unsigned who, const struct call *call);
/* The same, but its node cannot see it: the connection stays as it was, and what is sent there is lost. */
void believers_vanished(unsigned who, const struct call *call);
void believers_died(unsigned who); /* for good: what it held is to come free */
void believers_step(void);         /* after every step of the world */

/* What level 1 does to those who wait stays as it was released: it is judged from level 2 on. */
bool judge_mended(void);

/* Where what it gives has its path: "/locks/", "/elections/". */
const char *believers_root(const struct operation *operation);

/* From the rest of the judge. */
struct grant;
void believers_promise(uint64_t lease, uint64_t until_ms); /* somebody was told that it lives until then */
uint64_t believers_promised_ms(uint64_t lease);
void believers_taken(struct grant *grant); /* without being asked for */

#endif
