/* What members of groups believe to have, by what they were told: shards, and the lead. One belief of a thing
 * lives at a time, whatever entries say of it.
 *
 * A member stops when it is told that it has it no more, or that its membership is over, and by itself when
 * its ttl has passed since it sent the last heartbeat that was answered: of the lead, the last one that said
 * that it leads. Whoever joins under its name anew is the same member; with on_conflict=reject the one before
 * lives on unheard, and must be over before the new one is let in. */
#ifndef COORDD_TESTS_SIM_JUDGES_MEMBER_BELIEFS_H
#define COORDD_TESTS_SIM_JUDGES_MEMBER_BELIEFS_H

#include "tests/sim/sim.h"

enum { THING_LEAD = UINT16_MAX }; /* else the number of a shard */

/* Its membership was confirmed by the answer to a request of that time: it lasts a ttl from then on. */
void beliefs_last(unsigned member, char group, uint64_t from_ms, uint64_t ttl_ms);
/* Told just now that it has that; until_ms: 0: as long as its membership. */
void beliefs_begin(unsigned member, char group, uint64_t thing, uint64_t until_ms);
bool beliefs_end(unsigned member, uint64_t thing); /* false: it had none */
void beliefs_end_all(unsigned member);             /* it leaves, or is told that it is gone */
void beliefs_take_over(unsigned member);           /* it begins anew, and says so */
/* Another process begins under its name and does not know whether this one lives; it is let in. */
void beliefs_orphan(unsigned member);
void beliefs_replaced(unsigned member);
/* Somebody said that it is dead, took it out, or took its place: an order, which need not wait for it. */
void beliefs_ordered(const char *group, const char *id);
/* Somebody who knows its token let go of a shard for it, which is an order too. What a member says late
 * itself is none. */
void beliefs_given_up(const char *id, uint64_t shard, unsigned by);
/* The membership was taken away, and its process believes on until beliefs_end_taken. */
void beliefs_taken(const char *group, const char *id);
/* A command may have spoken for those processes, or declared them dead. */
void beliefs_end_taken(void);

#endif
