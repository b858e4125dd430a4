/* Access control for random commands: two identities that may do most things, and the admin. */
#ifndef COORDD_TESTS_UNIT_ENGINE_RANDOM_GUESTS_H
#define COORDD_TESTS_UNIT_ENGINE_RANDOM_GUESTS_H

#include "coord/access/access.h"

/* NULL: it is off. */
static inline const struct caller *guest_drawn(uint64_t (*draw)(uint64_t below), struct rows *rows)
{
    static const struct caller guests[] = {{.kind = CALLER_CERTIFICATE, .key = {(const uint8_t *)"a", 1}},
                                           {.kind = CALLER_CERTIFICATE, .key = {(const uint8_t *)"b", 1}},
                                           {.kind = CALLER_ADMIN}};
    return access_is_on(rows) ? &guests[draw(3)] : NULL;
}

/* It is on from now on, and they are known. */
static inline void guests_let_in(struct rows *rows, struct arena *arena)
{
    struct slice may[] = {SLICE("read"), SLICE("use"), SLICE("manage")};
    struct access_rule rule = {SLICE("*"), {may, 3}};
    struct policy_row policy = {.rules = {&rule, 1}, .revision = 1};
    struct key a = key_with(KEY_POLICY, SLICE("cert:a")), b = key_with(KEY_POLICY, SLICE("cert:b"));
    struct apply apply;
    apply_begin(&apply, rows, arena, 1, 1, 0);
    access_set_enabled(&apply, true);
    row_put(&apply, key_slice(&a), &policy_row_record, &policy);
    row_put(&apply, key_slice(&b), &policy_row_record, &policy);
}

#endif
