/* Numbers the outcomes without gaps, so that they can index counters. */
#ifndef COORDD_API_METRICS_OUTCOMES_H
#define COORDD_API_METRICS_OUTCOMES_H

#include "coord/outcome.h"

#include <stddef.h>

/* Like outcome_facts, but in constant time. */
const struct outcome_facts *problem_facts(enum outcome outcome);
/* These enumerate all outcomes in the order of their table, at the positions from 0 to the count minus 1. */
size_t problem_outcome_count(void);
const struct outcome_facts *problem_outcome_at(size_t position);
size_t problem_outcome_position(enum outcome outcome);

#endif
