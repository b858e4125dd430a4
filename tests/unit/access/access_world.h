/* Requests by different callers in a coord_world. JSON is written with single quotes, as a printf format. */
#ifndef COORDD_TESTS_UNIT_ACCESS_ACCESS_WORLD_H
#define COORDD_TESTS_UNIT_ACCESS_ACCESS_WORLD_H

#include "coord/access/access.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdarg.h>
#include <stdio.h>

typedef unsigned long long ull;

#define ADMIN (&(const struct caller){.kind = CALLER_ADMIN})
#define NOBODY (&(const struct caller){.kind = CALLER_NOBODY})
#define CERT(name) (&(const struct caller){.kind = CALLER_CERTIFICATE, .key = slice_text(name)})
#define TOKEN(number) (&(const struct caller){.kind = CALLER_TOKEN, .key = secret(number)})

/* The digest of the secret with that number. */
static inline struct slice secret(unsigned number)
{
    static uint8_t digests[4096][ACCESS_DIGEST_SIZE];
    CHECK(number < sizeof digests / sizeof *digests);
    memcpy(digests[number], &number, sizeof number);
    return slice_of(digests[number], ACCESS_DIGEST_SIZE);
}

/* Sends a command or a query. `key` is an idempotency key or NULL. Returns 0 if the request waits. */
__attribute__((format(printf, 5, 6))) static inline enum outcome send_keyed(struct coord_world *world,
                                                                            const struct caller *caller,
                                                                            const char *key, const char *name,
                                                                            const char *format, ...)
{
    char json[4096];
    va_list arguments;
    va_start(arguments, format);
    CHECK(vsnprintf(json, sizeof json, format, arguments) < (int)sizeof json);
    va_end(arguments);
    for (char *quote = json; (quote = strchr(quote, '\''));) *quote = '"';
    world->caller = caller;
    bool reads = operation_by_name(slice_text(name))->kind == OPERATION_QUERY;
    enum outcome outcome =
        reads ? coord_world_ask(world, name, json) : coord_world_guarded(world, key, NULL, 0, name, json);
    world->caller = NULL;
    return outcome;
}

#define SEND(caller, ...) send_keyed(world, caller, NULL, __VA_ARGS__)
#define EXPECT_KEYED(expected, caller, key, ...)                                                             \
    do {                                                                                                     \
        enum outcome got = send_keyed(world, caller, key, __VA_ARGS__);                                      \
        if (got != (enum outcome)(expected))                                                                 \
            fail_msg("%s: %s", got ? outcome_facts(got)->code : "waits", (const char *)world->answer.data);  \
    } while (0)
#define EXPECT(expected, caller, ...) EXPECT_KEYED(expected, caller, NULL, __VA_ARGS__)
#define WAITS 0
#define SAYS(part) assert_true(coord_world_says(world, part))

static inline void set_policy(struct coord_world *world, const char *name, const char *rules)
{
    EXPECT(OUTCOME_OK, ADMIN, "policy.put", "{'name':'%s','rules':[%s]}", name, rules);
}

/* Turns access control on, and creates a policy and a token of that name. `ttl` is in ms; 0 means none. */
static inline void add_user(struct coord_world *world, const char *name, unsigned number, unsigned ttl,
                            const char *rules)
{
    EXPECT(OUTCOME_OK, NULL, "auth.begin", "{}");
    set_policy(world, name, rules);
    world->secret = secret(number);
    char lifetime[32] = "";
    if (ttl) snprintf(lifetime, sizeof lifetime, ",'ttl':%u", ttl);
    EXPECT(OUTCOME_CREATED, ADMIN, "token.create", "{'name':'%s','policies':['%s']%s}", name, name, lifetime);
}

static inline void run_deferred(struct coord_world *world)
{
    while (coord_has_deferred(world->rows)) EXPECT(OUTCOME_OK, NULL, "pulse", "{}");
}

static inline void pass_time(struct coord_world *world, uint64_t ms)
{
    world->time_ms += ms;
    while (coord_timer_ms(world->rows) <= world->time_ms) EXPECT(OUTCOME_OK, NULL, "due", "{}");
}

/* Expires the first lease that was created in that entry. */
static inline void expire_lease(struct coord_world *world, ull entry)
{
    EXPECT(OUTCOME_OK, NULL, "lease.expire", "{'term':1,'items':[{'lease':'L%llx00000','generation':%llu}]}",
           entry, entry);
}

#endif
