/* What the metrics need to know about circuit breakers. breaker.c describes their behavior. */
#ifndef COORDD_COORD_PRIMITIVE_BREAKER_H
#define COORDD_COORD_PRIMITIVE_BREAKER_H

#include "base/slice.h"

enum { BREAKER_CODE = 26 };
/* The values of the field `state`. They are also the codes of the events that announce these states. */
enum { BREAKER_CLOSED = 1, BREAKER_OPEN, BREAKER_HALF_OPEN, BREAKER_STATES = 3 };
extern const char *const breaker_state_choices[];

/* Returns the state that a KEY_BREAKER row stores, without decoding the rest of the row. */
uint64_t breaker_row_state(struct slice row);

#endif
