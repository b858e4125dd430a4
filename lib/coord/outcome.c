#include "coord/outcome.h"

#include "base/check.h"

#include <stddef.h>
#include <string.h>

static const struct outcome_facts all[] = {
#define X(name, number, status, code, retryable, title) {OUTCOME_##name, status, code, retryable, title},
    OUTCOMES(X)
#undef X
};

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
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if ((uint64_t)all[i].outcome == number) return true;
    return false;
}

const struct outcome_facts *outcome_facts(enum outcome outcome)
{
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i].outcome == outcome) return &all[i];
    check_failed(__FILE__, __LINE__, "an outcome of the table");
}

const struct outcome_facts *outcome_by_code(const char *code)
{
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (strcmp(all[i].code, code) == 0) return &all[i];
    return NULL;
}
