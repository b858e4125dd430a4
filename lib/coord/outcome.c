#include "coord/outcome_table.h"

#include "base/check.h"

#include <string.h>

const struct outcome_facts outcome_table[] = {
#define X(name, number, status, code, retryable, title) {OUTCOME_##name, status, code, retryable, title},
    OUTCOMES(X)
#undef X
};
const size_t outcome_count = sizeof outcome_table / sizeof *outcome_table;

#define X(name, number, status, code, retryable, title) POSITION_##name,
enum { OUTCOMES(X) };
#undef X
#define X(name, number, status, code, retryable, title) [number] = &outcome_table[POSITION_##name],
static const struct outcome_facts *const by_number[] = {OUTCOMES(X)};
#undef X

/* This fails to compile if an outcome has no entry in outcome_advice.h, or more than one. */
enum {
#define ADVICE(name, cause, action) ADVICE_##name = OUTCOME_##name,
#include "coord/outcome_advice.h"
#undef ADVICE
};
#define X(name, number, status, code, retryable, title) _Static_assert(ADVICE_##name == (number), code);
OUTCOMES(X)
#undef X

bool outcome_exists(uint64_t number)
{
    return number < sizeof by_number / sizeof *by_number && by_number[number];
}

const struct outcome_facts *outcome_facts(enum outcome outcome)
{
    CHECK(outcome_exists(outcome));
    return by_number[outcome];
}

const struct outcome_facts *outcome_by_code(const char *code)
{
    for (size_t i = 0; i < outcome_count; i++)
        if (strcmp(outcome_table[i].code, code) == 0) return &outcome_table[i];
    return NULL;
}
