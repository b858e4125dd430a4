#include "api/metrics/outcomes.h"

#include "base/check.h"

enum { NUMBER_END = 256 };

enum {
#define X(name, number, status, code, retryable, title) POSITION_##name,
    OUTCOMES(X)
#undef X
        OUTCOME_COUNT
};

static const struct outcome_facts table[] = {
#define X(name, number, status, code, retryable, title) {OUTCOME_##name, status, code, retryable, title},
    OUTCOMES(X)
#undef X
};

static const uint8_t positions[NUMBER_END] = {
#define X(name, number, status, code, retryable, title) [number] = POSITION_##name + 1,
    OUTCOMES(X)
#undef X
};

size_t problem_outcome_count(void)
{
    return OUTCOME_COUNT;
}

const struct outcome_facts *problem_outcome_at(size_t position)
{
    CHECK(position < OUTCOME_COUNT);
    return &table[position];
}

size_t problem_outcome_position(enum outcome outcome)
{
    CHECK((unsigned)outcome < NUMBER_END && positions[outcome]);
    return positions[outcome] - 1u;
}

const struct outcome_facts *problem_facts(enum outcome outcome)
{
    return &table[problem_outcome_position(outcome)];
}
