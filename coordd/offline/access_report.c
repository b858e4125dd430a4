#include "coordd/offline/access_report.h"

#include "coord/access/access.h"

#include <stdio.h>

void access_report(struct rows *rows)
{
    size_t tokens = rows_count(rows, key_of(KEY_TOKEN)), policies = rows_count(rows, key_of(KEY_POLICY));
    bool on = access_is_on(rows);
    if (!on && !tokens && !policies) return;
    printf("Access control is %s, with %zu access %s and %zu %s.\n", on ? "on" : "off", tokens,
           tokens == 1 ? "token" : "tokens", policies, policies == 1 ? "policy" : "policies");
    puts(
        "Tokens that were revoked after this state was saved are valid again. Repeat all later revocations,\n"
        "rotations and policy changes before clients connect.");
    puts("The admin token is not part of the data, so start the node with --admin-token-file.");
}
