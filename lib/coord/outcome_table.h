/* Numbers the outcomes without gaps, so that they can be listed and can index counters. */
#ifndef COORDD_COORD_OUTCOME_TABLE_H
#define COORDD_COORD_OUTCOME_TABLE_H

#include "coord/outcome.h"

#include <stddef.h>

extern const struct outcome_facts outcome_table[];
extern const size_t outcome_count;

static inline size_t outcome_position(enum outcome outcome)
{
    return (size_t)(outcome_facts(outcome) - outcome_table);
}

#endif
