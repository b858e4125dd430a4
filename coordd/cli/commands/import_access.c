/* See import_access.h. */
#include "coordd/cli/commands/import_access.h"

#include "coord/access/access.h"
#include "coord/access/rule_set.h"
#include "coord/gap/access_survey.h"
#include "coord/primitive/znode/znode_acl.h"

#include <jansson.h>

bool import_is_protected(const struct znode_copy *znode)
{
    struct arena arena = {0};
    struct slice packed;
    bool restricts = znode_acl_pack(&arena, znode->acl, &packed) && access_survey_acl_restricts(packed);
    arena_free(&arena);
    return restricts;
}

/* Any permission counts, so each rule is treated as one that allows reading. */
static bool covers_znodes(const json_t *rules)
{
    struct buffer set = {0};
    struct slice may = SLICE("read");
    for (size_t i = 0; i < json_array_size(rules); i++) {
        const char *path = json_string_value(json_object_get(json_array_get(rules, i), "path"));
        if (path && strlen(path) <= ACCESS_PATH_MAX)
            rule_set_pack((struct list){&(struct access_rule){slice_text(path), {&may, 1}}, 1}, &set);
    }
    bool covers =
        identity_may_some(&(struct identity){.rules = buffer_slice(&set)}, MAY_READ, SLICE(ZNODE_PREFIX "/"));
    buffer_free(&set);
    return covers;
}

void import_warn_if_open(const struct cli_args *args, struct client *client)
{
    struct response me = {0}, policy = {0};
    if (client_send(client, &(struct request){.target = "/v1/auth/me"}, &me) &&
        json_is_false(json_object_get(me.json, "access_control")))
        cli_message(args, "warning: ACLs protect some znodes, but access control is off, so every client of "
                          "the HTTP port can read and delete them; start the nodes with --admin-token-file");
    else if (strcmp(response_string(&me, "identity"), ACCESS_ANONYMOUS) == 0 ||
             (client_send(client, &(struct request){.target = "/v1/auth/policies/" ACCESS_ANONYMOUS},
                          &policy) &&
              covers_znodes(json_object_get(policy.json, "rules"))))
        cli_message(args,
                    "warning: ACLs protect some znodes, but the HTTP port follows the policy anonymous, "
                    "which covers znodes; move its rules into the clients' own policies, such as sasl:NAME");
    response_free(&me);
    response_free(&policy);
}
