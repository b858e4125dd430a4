/* The rule of lib/coord/grant/README.md: a grant that is taken away is not given again while its holder may rely on it.
 * This judge reads only commands, events and what clients were promised. */
#ifndef COORDD_TESTS_SIM_JUDGES_JUDGE_FORMER_H
#define COORDD_TESTS_SIM_JUDGES_JUDGE_FORMER_H

#include "coord/coord.h"

struct grant;

/* Call this before the entry's events. It ends the reliance of holders that the command speaks for or declares dead. */
void judge_former_entry(const struct apply *apply, const struct command *command);
/* Call this when a grant ends for another reason than a time that its holder knew. */
void judge_former_ended(const struct apply *apply, const struct command *command, struct grant *grant);
/* Whether the holder of a grant that has ended may still be working. */
bool judge_former_relies(const struct grant *grant);
/* Whether a membership that this command ends may still be in use. */
bool judge_former_takes_member(const struct apply *apply, const struct command *command);
/* Whether the command reports that the connection of a hold stream has closed. */
bool judge_former_is_drop(const struct command *command);

#endif
