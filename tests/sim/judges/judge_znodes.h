/* Compares the replies, events and rows of znodes with a model. */
#ifndef COORDD_TESTS_SIM_JUDGES_JUDGE_ZNODES_H
#define COORDD_TESTS_SIM_JUDGES_JUDGE_ZNODES_H

#include "coord/coord.h"

void judge_znodes_entry(const struct apply *apply, const struct command *command);

#endif
