#include "coordd/offline/access_report.h"

#include "coord/access/access.h"

#include <stdio.h>

static size_t count_rows(struct rows *rows, enum key_kind kind)
{
    struct key from = key_of(kind);
    struct slice key, value;
    size_t count = 0;
    while (rows_next(rows, &from, 1, &key, &value)) count++;
    return count;
}

void access_report(struct rows *rows)
{
    size_t tokens = count_rows(rows, KEY_TOKEN), policies = count_rows(rows, KEY_POLICY);
    bool on = access_is_on(rows);
    if (!on && !tokens && !policies) return;
    printf("Access control is %s, with %zu access %s and %zu %s.\n", on ? "on" : "off", tokens,
           tokens == 1 ? "token" : "tokens", policies, policies == 1 ? "policy" : "policies");
    puts(
        "Tokens that were revoked after this state was saved are valid again. Repeat all later revocations,\n"
        "rotations and policy changes before clients connect.");
    puts("The admin token is not part of the data, so start the node with --admin-token-file.");
}
