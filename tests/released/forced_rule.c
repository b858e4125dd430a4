/* Lets replay.c show that a life depends on a rule. The rule named in $FORCED_RULE holds at every level.
 *
 * A place is a call of rule_holds, identified by its address. If $FORCED_PLACE is set, the rule is forced only
 * there, and the program prints "place NUMBER" for each place that asks for the rule below its level. */
#include "coord/level.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum { PLACES_MAX = 1024, USAGE_ERROR = 2 };

static const char *const names[] = {
#define X(name, since, about) #name,
    LEVEL_RULES(X)
#undef X
};
static size_t forced = SIZE_MAX;
static const char *forced_place;

__attribute__((constructor)) static void read_environment(void)
{
    const char *name = getenv("FORCED_RULE");
    if (!name) return;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(names[i], name) == 0) forced = i;
    if (forced == SIZE_MAX) exit(USAGE_ERROR);
    forced_place = getenv("FORCED_PLACE");
    setrlimit(RLIMIT_CORE, &(struct rlimit){0}); /* A forced rule may break an invariant. */
}

static void print_once(long long place)
{
    static long long printed[PLACES_MAX];
    for (size_t i = 0; i < PLACES_MAX && printed[i] != place; i++) {
        if (printed[i]) continue;
        printed[i] = place;
        printf("place %lld\n", place);
        return;
    }
}

bool __real_rule_holds(const struct apply *apply, enum rule rule);
bool __wrap_rule_holds(const struct apply *apply, enum rule rule);

bool __wrap_rule_holds(const struct apply *apply, enum rule rule)
{
    if (__real_rule_holds(apply, rule)) return true;
    if ((size_t)rule != forced) return false;
    if (!forced_place) return true;
    long long place = (intptr_t)__builtin_return_address(0) - (intptr_t)level_of;
    print_once(place);
    return place == strtoll(forced_place, NULL, 10);
}
