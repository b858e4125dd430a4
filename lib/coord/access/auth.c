/* The operations on access control, policies and access tokens. Their codes are 400 to 413, 418, 419 and 435,
 * and access.h describes the rows. The node that receives a request generates the token's secret, and only
 * the digest of the secret reaches the log and the rows (FIELD_SECRET). */
#include "coord/access/auth.h"

#include "base/check.h"
#include "coord/access/access_admins.h"
#include "coord/level.h"
#include "coord/legacy/details.h"
#include "coord/access/auth_delegation.h"
#include "coord/access/auth_secrets.h"
#include "coord/access/etcd_users.h"
#include "coord/access/rule_set.h"
#include "coord/gap/protected_since.h"
#include "coord/journal/journal.h"
#include "coord/issuer/issuer.h"
#include "coord/object/object.h"
#include "coord/object/page.h"
#include "coord/background/due.h"

#define TTL_MAX_MS (3660ull * 24 * 3600 * 1000)
enum { GRACE_DEFAULT_MS = 3600 * 1000 };

/* --- enabling and disabling access control --- */

static void begin(struct apply *apply, const void *args)
{
    (void)args;
    if (!access_is_on(apply->rows)) journal_access_enabled(apply);
    if (!access_is_on(apply->rows)) access_set_enabled(apply, true);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

static void end(struct apply *apply, const void *args)
{
    (void)args;
    if (access_is_on(apply->rows)) access_set_enabled(apply, false);
    if (access_is_on_for_etcd(apply->rows)) access_set_enabled_for_etcd(apply, false);
    apply_answer(apply, OUTCOME_NOTHING, NULL, NULL);
}

static const struct record none_record = {"auth_args", sizeof(struct auth_begin_args), NULL, 0};

static const struct field me_fields[] = {
    FIELD(1, TEXT, auth_me, identity, "identity",
          .about = "The caller's identity: the name of its access token, cert:NAME, jwt:ISSUER:SUBJECT, "
                   "admin or anonymous."),
    FIELD(2, BOOL, auth_me, access_control, "access_control",
          .about = "Whether access control is on. If it is off, every client has all permissions."),
    FIELD(3, BOOL, auth_me, all, "all", .about = "Whether the caller has all permissions."),
    FIELD(4, TEXTS, auth_me, policies, "policies", .about = "The names of the caller's policies."),
    FIELD(5, LIST, auth_me, rules, "rules", .record = &access_rule_record,
          .about = "The rules of all of the caller's policies."),
};
static const struct record me_record = RECORD("auth_me", auth_me, me_fields);

static void who_am_i(struct apply *apply, const void *args)
{
    (void)args;
    const struct identity anonymous = {.name = SLICE(ACCESS_ANONYMOUS)}, *known = access_identity(apply),
                          *identity = known ? known : &anonymous;
    struct auth_me *me = arena_alloc(apply->arena, sizeof *me);
    bool on = access_applies(apply->rows, apply->caller);
    *me = (struct auth_me){identity->name, on, !on || identity->all, identity->policies,
                           rule_set_unpack(identity->rules, apply->arena)};
    apply_answer(apply, OUTCOME_OK, &me_record, me);
}

/* --- policies --- */

struct policy {
    struct slice name;
    struct list rules;
    uint64_t revision; /* In a request, this is the condition `if_match`. */
    struct list permissions;
    bool of_etcd;
};
static const struct field policy_args_fields[] = {
    FIELD(1, NAME, policy, name, "name", .flags = FIELD_REQUIRED, .max = ACCESS_POLICY_NAME_MAX,
          .about = "The name of the policy."),
    FIELD(2, LIST, policy, rules, "rules", .record = &access_rule_record, .max = ACCESS_RULES_MAX,
          .about = "The rules that grant permissions. A request that no rule allows is denied."),
    FIELD(3, UINT, policy, revision, "if_match", .min = 1, .level = 6,
          .about = "The `revision` that you read earlier. The request succeeds only if the policy has not "
                   "changed since then."),
};
static const struct record policy_args_record = RECORD("policy_args", policy, policy_args_fields);
static const struct record policy_name_record = {"policy_name", sizeof(struct policy), policy_args_fields, 1};
static const struct field policy_fields[] = {
    FIELD(1, NAME, policy, name, "name", .about = "The name of the policy."),
    FIELD(2, LIST, policy, rules, "rules", .record = &access_rule_record,
          .about = "The rules that grant permissions."),
    FIELD(3, UINT, policy, revision, "revision", .about = "The revision of the policy's latest change."),
    FIELD(4, LIST, policy, permissions, "etcd_permissions", .record = &key_permission_record,
          .flags = FIELD_ON_REQUEST, .level = 8,
          .about = "The permissions of an etcd role. The field is omitted if there are none."),
    FIELD(5, BOOL, policy, of_etcd, "of_etcd", .flags = FIELD_HIDDEN, .level = 8),
};
static const struct record policy_record = RECORD("policy", policy, policy_fields);
static const struct field policies_fields[] = {
    PAGE_FIELDS("policies", policy_record, "The policies, sorted by name.")};
static const struct record policies_record = RECORD("policies", page, policies_fields);
static const struct record policy_list_record = PAGE_ARGS("policy_list");

static bool get_policy(struct apply *apply, struct slice name, struct policy *policy)
{
    struct key key = key_with(KEY_POLICY, name);
    struct policy_row row;
    if (!row_get(apply, key_slice(&key), &policy_row_record, &row)) return false;
    *policy = (struct policy){name, row.rules, row.revision, row.permissions, row.is_etcd_role};
    return true;
}

static void answer_policy(struct apply *apply, struct slice name)
{
    struct policy *policy = arena_alloc(apply->arena, sizeof *policy);
    if (get_policy(apply, name, policy))
        apply_answer(apply, OUTCOME_OK, &policy_record, policy);
    else
        apply_answer(apply, OUTCOME_POLICY_NOT_FOUND, NULL, NULL);
}

/* The read must not count toward the budget of the entry, because earlier levels did not have it. */
static bool is_etcd_role(const struct apply *apply, struct slice name)
{
    struct apply reading = {.rows = apply->rows, .arena = apply->arena};
    struct policy_row row;
    return slice_starts_with(name, SLICE(ETCD_NAME_PREFIX)) && etcd_role_load(&reading, name, &row);
}

static void policy_put(struct apply *apply, const void *arguments)
{
    const struct policy *args = arguments;
    const struct access_rule *rules = args->rules.items;
    struct key key = key_with(KEY_POLICY, args->name);
    struct policy_row row = {.rules = args->rules, .revision = apply->index};
    if (is_etcd_role(apply, args->name)) {
        apply_invalid(apply, SLICE("this policy is an etcd role; change it with `etcdctl role`"));
        return;
    }
    for (size_t i = 0, bytes = 0; i < args->rules.count; i++) {
        struct slice error = access_rule_error(apply, &rules[i]);
        bytes += rules[i].path.size;
        if (bytes > ACCESS_PATHS_MAX)
            error = SLICE("the paths of the rules exceed 500,000 bytes in total; split the policy");
        if (!error.size) continue;
        apply_invalid(apply, error);
        return;
    }
    if (!auth_may_grant_rules(apply, args->rules)) return;
    struct policy old = {0};
    if (args->revision) get_policy(apply, args->name, &old);
    if (!object_settings_match(apply, args->revision, 0, old.revision)) return;
    row_put(apply, key_slice(&key), &policy_row_record, &row);
    access_changed(apply);
    answer_policy(apply, args->name);
}

static void policy_get(struct apply *apply, const void *args)
{
    answer_policy(apply, ((const struct policy *)args)->name);
}

static void policy_delete(struct apply *apply, const void *args)
{
    struct key key = key_with(KEY_POLICY, ((const struct policy *)args)->name);
    bool exists = rows_delete(apply->rows, key_slice(&key));
    if (exists) access_changed(apply);
    apply_answer(apply, exists ? OUTCOME_NOTHING : OUTCOME_POLICY_NOT_FOUND, NULL, NULL);
}

static void policy_list(struct apply *apply, const void *args)
{
    struct page *page = page_new(apply, args, key_of(KEY_POLICY), sizeof(struct policy));
    struct policy *policies = page->items.items;
    struct slice name;
    while (page_next(page, &name)) CHECK(get_policy(apply, name, &policies[page->items.count++]));
    apply_answer(apply, OUTCOME_OK, &policies_record, page);
}

/* --- tokens --- */

struct token {
    struct slice name;
    struct slice token; /* in arguments, the digest of the secret */
    struct list policies;
    uint64_t ttl_ms, grace_ms, created_ms, expires_ms, rotated_ms, grace_ends_ms;
    struct slice by;
    bool of_etcd;
};
static const struct field token_args_fields[] = {
    FIELD(1, NAME, token, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "The name of the token. It is the identity that appears in logs and in the audit trail."),
    FIELD(2, TEXTS, token, policies, "policies", .max = ACCESS_POLICIES_MAX,
          .about = "The names of existing policies that determine what the token may do."),
    FIELD(3, DURATION, token, ttl_ms, "ttl", .min = 1, .max = TTL_MAX_MS,
          .about = "The lifetime of the token (default: as long as the caller's own token, or unlimited)."),
    FIELD(4, BYTES, token, token, "token", .flags = FIELD_HIDDEN | FIELD_SECRET),
};
static const struct record token_args_record = RECORD("token_args", token, token_args_fields);
static const struct record token_name_record = {"token_name", sizeof(struct token), token_args_fields, 1};
static const struct field rotate_fields[] = {
    FIELD(1, NAME, token, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "The name of the token."),
    FIELD(2, DURATION, token, grace_ms, "grace", .max = TTL_MAX_MS, .initial = GRACE_DEFAULT_MS,
          .about = "How long the old secret stays valid; 0 rejects it immediately."),
    FIELD(3, DURATION, token, ttl_ms, "ttl", .min = 1, .max = TTL_MAX_MS,
          .about = "The lifetime of the token from now on (default: its previous lifetime starts again)."),
    FIELD(4, BYTES, token, token, "token", .flags = FIELD_HIDDEN | FIELD_SECRET),
};
static const struct record rotate_record = RECORD("token_rotate", token, rotate_fields);
#define ROTATION_FIELDS                                                                                      \
    FIELD(7, TIME, token, rotated_ms, "rotated", .level = 5,                                                 \
          .about = "When the token's secret was last rotated, or null if it never was."),                    \
        FIELD(8, TIME, token, grace_ends_ms, "grace_ends", .level = 5,                                       \
              .about = "When the last old secret stops being valid; null if none is valid.")
#define TOKEN_FIELDS                                                                                         \
    FIELD(1, NAME, token, name, "name", .about = "The name of the token."),                                  \
        FIELD(2, TEXTS, token, policies, "policies",                                                         \
              .about = "The policies that determine what the token may do."),                                \
        FIELD(3, TIME, token, created_ms, "created", .about = "When the token was created."),                \
        FIELD(4, TIME, token, expires_ms, "expires",                                                         \
              .about = "When the token expires, or null if it never does."),                                 \
        FIELD(5, TEXT, token, by, "by", .about = "The identity that created the token.")
static const struct field token_fields[] = {
    TOKEN_FIELDS, ROTATION_FIELDS,
    FIELD(9, BOOL, token, of_etcd, "of_etcd", .flags = FIELD_HIDDEN, .level = 8)};
static const struct record token_record = RECORD("token", token, token_fields);
static const struct field secret_fields[] = {
    TOKEN_FIELDS,
    FIELD(6, TEXT, token, token, "token", .flags = FIELD_NULL | FIELD_SECRET,
          .about = "The secret to send in the header Authorization: Bearer TOKEN. It is shown only in this "
                   "response."),
    ROTATION_FIELDS,
};
static const struct record secret_record = RECORD("token_made", token, secret_fields);
static const struct field tokens_fields[] = {
    PAGE_FIELDS("tokens", token_record, "The access tokens, sorted by name.")};
static const struct record tokens_record = RECORD("tokens", page, tokens_fields);
static const struct record token_list_record = PAGE_ARGS("token_list");

static bool get_token(struct apply *apply, struct slice name, struct token *token)
{
    struct key key = key_with(KEY_TOKEN, name);
    struct token_row row;
    if (!row_get(apply, key_slice(&key), &token_row_record, &row)) return false;
    *token = (struct token){.name = name,
                            .policies = row.policies,
                            .created_ms = row.created_ms,
                            .expires_ms = row.expires_ms,
                            .rotated_ms = row.rotated_ms,
                            .grace_ends_ms = secrets_grace_end_ms(&row),
                            .by = row.by,
                            .of_etcd = row.password_revision != 0};
    return true;
}

static bool get_live_token(struct apply *apply, struct slice name, struct token *token)
{
    return get_token(apply, name, token) && !due_has_passed(apply, token->expires_ms);
}

static bool may_create(struct apply *apply, const struct token *args)
{
    struct key key = key_with(KEY_TOKEN, args->name), policy;
    const struct slice *policies = args->policies.items;
    if (args->token.size != ACCESS_DIGEST_SIZE)
        return apply_invalid(
            apply, slice_text(DETAIL(apply, OLD_TOKEN_IN_TXN,
                                     "a token cannot be created in a transaction; send a separate request")));
    if (slice_is(args->name, ACCESS_ADMIN) || slice_is(args->name, ACCESS_ANONYMOUS) ||
        slice_starts_with(args->name, SLICE("cert:"))) {
        return apply_invalid(
            apply, slice_text(DETAIL(apply, OLD_RESERVED_NAME,
                                     "name must not be admin or anonymous or start with cert:, because "
                                     "these names are reserved; choose a different name")));
    }
    if (rule_holds(apply, RULE_JWT_NAMES_RESERVED) &&
        slice_starts_with(args->name, SLICE(ISSUER_IDENTITY_PREFIX)))
        return apply_invalid(apply,
                             SLICE("names that start with jwt: are reserved for the identities of JWTs; "
                                   "choose a different name"));
    if (rows_has(apply->rows, key_slice(&key))) {
        apply_answer(apply, OUTCOME_TOKEN_EXISTS, NULL, NULL);
        return false;
    }
    for (size_t i = 0; i < args->policies.count; i++) {
        policy = key_with(KEY_POLICY, policies[i]);
        if (!rows_has(apply->rows, key_slice(&policy)))
            return apply_reject(
                apply, OUTCOME_POLICY_NOT_FOUND,
                arena_printf(apply->arena,
                             DETAIL(apply, OLD_NO_POLICY,
                                    "there is no policy %.*s; create it first, or remove it from policies"),
                             SLICE_ARGS(policies[i])));
        if (!auth_may_grant_policy(apply, policies[i])) return false;
    }
    return true;
}

/* The node that has the client's connection adds the secret to the response. */
static void answer_with_secret(struct apply *apply, enum outcome outcome, struct slice name)
{
    struct token *created = arena_alloc(apply->arena, sizeof *created);
    CHECK(get_token(apply, name, created));
    apply_answer(apply, outcome, &secret_record, created);
}

static bool revoke(struct apply *apply, struct slice name);

static void revoke_if_expired(struct apply *apply, struct slice name)
{
    struct key key = key_with(KEY_TOKEN, name);
    struct token_row row;
    if (!rule_holds(apply, RULE_DUE_SETTLED) || !row_get(apply, key_slice(&key), &token_row_record, &row) ||
        !due_has_passed(apply, row.expires_ms))
        return;
    timer_clear(apply, row.expires_ms, AUTH_CODE, name);
    revoke(apply, name);
}

static void token_create(struct apply *apply, const void *arguments)
{
    const struct token *args = arguments;
    uint64_t expires_ms = args->ttl_ms ? apply->time_ms + args->ttl_ms : auth_latest_expiry_ms(apply);
    revoke_if_expired(apply, args->name);
    if (!may_create(apply, args) || !auth_may_grant_until(apply, expires_ms)) return;
    struct key key = key_with(KEY_TOKEN, args->name), credential = key_with(KEY_CREDENTIAL, args->token);
    const struct identity *creator = access_identity(apply);
    struct token_row row = {.digest = args->token,
                            .policies = args->policies,
                            .created_ms = apply->time_ms,
                            .expires_ms = expires_ms,
                            .created = apply->index,
                            .account = access_inherited_account(apply),
                            .by = creator ? creator->name : (struct slice){0}};
    row_put(apply, key_slice(&key), &token_row_record, &row);
    rows_put(apply->rows, key_slice(&credential), args->name);
    if (row.expires_ms) timer_set(apply, row.expires_ms, AUTH_CODE, args->name);
    answer_with_secret(apply, OUTCOME_CREATED, args->name);
}

static uint64_t configured_ttl_ms(const struct token_row *row)
{
    return row->ttl_ms || !row->expires_ms ? row->ttl_ms : row->expires_ms - row->created_ms;
}

/* If the request has no ttl, the configured lifetime starts again, but it ends no later than the caller's
 * own credential. If that cap would shorten the token's remaining life, it is not applied, and
 * token_rotate then rejects the request. */
static uint64_t expiry_after_rotation(struct apply *apply, const struct token *args,
                                      const struct token_row *row)
{
    uint64_t latest_ms = auth_latest_expiry_ms(apply);
    if (args->ttl_ms) return apply->time_ms + args->ttl_ms;
    if (!row->expires_ms) return 0;
    uint64_t expires_ms = apply->time_ms + configured_ttl_ms(row);
    return latest_ms >= row->expires_ms && latest_ms < expires_ms ? latest_ms : expires_ms;
}

/* The caller receives the new secret, so it needs the same rights as for creating the token. */
static void token_rotate(struct apply *apply, const void *arguments)
{
    const struct token *args = arguments;
    struct key key = key_with(KEY_TOKEN, args->name);
    struct token_row row;
    if (!row_get(apply, key_slice(&key), &token_row_record, &row) || due_has_passed(apply, row.expires_ms)) {
        apply_answer(apply, OUTCOME_TOKEN_NOT_FOUND, NULL, NULL);
        return;
    }
    if (row.password_revision) {
        apply_invalid(apply,
                      SLICE("this token is an etcd user; change its password with `etcdctl user passwd`"));
        return;
    }
    const struct slice *policies = row.policies.items;
    for (size_t i = 0; i < row.policies.count; i++)
        if (!auth_may_grant_policy(apply, policies[i])) return;
    uint64_t expires_ms = expiry_after_rotation(apply, args, &row);
    if (!auth_may_grant_until(apply, expires_ms)) return;
    struct slice error = secrets_rotate(apply, args->name, &row, args->token, args->grace_ms);
    if (error.size) {
        apply_invalid(apply, error);
        return;
    }
    row.rotated_ms = apply->time_ms;
    row.ttl_ms = args->ttl_ms ? args->ttl_ms : configured_ttl_ms(&row);
    timer_move(apply, &row.expires_ms, expires_ms, AUTH_CODE, args->name);
    row_put(apply, key_slice(&key), &token_row_record, &row);
    access_changed(apply);
    answer_with_secret(apply, OUTCOME_OK, args->name);
}

static bool revoke(struct apply *apply, struct slice name)
{
    struct key key = key_with(KEY_TOKEN, name);
    struct token_row row;
    if (!row_get(apply, key_slice(&key), &token_row_record, &row)) return false;
    CHECK(rows_delete(apply->rows, key_slice(&key)));
    secrets_delete(apply, name, &row);
    access_changed(apply);
    return true;
}

static void token_delete(struct apply *apply, const void *args)
{
    struct slice name = ((const struct token *)args)->name;
    struct token token;
    bool exists = get_live_token(apply, name, &token);
    if (exists && token.expires_ms) timer_clear(apply, token.expires_ms, AUTH_CODE, name);
    apply_answer(apply, exists && revoke(apply, name) ? OUTCOME_NOTHING : OUTCOME_TOKEN_NOT_FOUND, NULL,
                 NULL);
}

static void timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    if (!secrets_timer(apply, at_ms, tag)) CHECK(revoke(apply, tag));
}

static void token_get(struct apply *apply, const void *args)
{
    struct token *token = arena_alloc(apply->arena, sizeof *token);
    if (get_live_token(apply, ((const struct token *)args)->name, token))
        apply_answer(apply, OUTCOME_OK, &token_record, token);
    else
        apply_answer(apply, OUTCOME_TOKEN_NOT_FOUND, NULL, NULL);
}

static void token_list(struct apply *apply, const void *args)
{
    struct page *page = page_new(apply, args, key_of(KEY_TOKEN), sizeof(struct token));
    struct token *tokens = page->items.items;
    struct slice name;
    while (page_next(page, &name))
        if (get_live_token(apply, name, &tokens[page->items.count])) page->items.count++;
    apply_answer(apply, OUTCOME_OK, &tokens_record, page);
}

struct slice auth_name_for_etcd(const struct record *shape, const void *item)
{
    const struct policy *policy = item;
    const struct token *token = item;
    if (shape == &policy_record) return policy->of_etcd ? etcd_name_of(policy->name) : policy->name;
    return token->of_etcd ? etcd_name_of(token->name) : token->name;
}

/* --- table --- */

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_BEGIN };

static const struct operation operations[] = {
    [OP_BEGIN] = {.code = 400,
                  .name = "auth.begin",
                  .kind = OPERATION_COMMAND,
                  .level = 3,
                  .args = &none_record,
                  .apply = begin,
                  .about = "Turns access control on."},
    {.code = 401,
     .name = "auth.end",
     .may = MAY_OPERATE,
     .on = "/auth",
     .method = "DELETE",
     .path = "/v1/auth",
     .kind = OPERATION_COMMAND,
     .level = 3,
     .effect = EFFECT_NEUTRAL,
     .args = &none_record,
     .apply = end,
     .about = "Turns access control off.",
     .description = "Every client then has all permissions, but a port on a network serves only the admin "
                    "unless --accept-access-gap lists it. Access control turns on again when a node starts "
                    "with an admin token.",
     .outcomes = "nothing"},
    {.code = 402,
     .name = "auth.me",
     .may = MAY_ANYBODY,
     .method = "GET",
     .path = "/v1/auth/me",
     .kind = OPERATION_QUERY,
     .level = 3,
     .args = &none_record,
     .result = &me_record,
     .apply = who_am_i,
     .plain = "identity",
     .about = "Returns the caller's identity and permissions.",
     .outcomes = "ok"},
    {.code = 403,
     .name = "policy.put",
     .may = MAY_MANAGE,
     .on = "/auth/policies/{name}",
     .method = "PUT",
     .path = "/v1/auth/policies/{name}",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS,
     .level = 3,
     .effect = EFFECT_NEUTRAL,
     .args = &policy_args_record,
     .result = &policy_record,
     .shown = &policy_record,
     .apply = policy_put,
     .about = "Creates or replaces a policy.",
     .description = "The policy named cert:NAME applies to clients with a certificate of that name, the "
                    "policy named sasl:NAME applies to ZooKeeper clients with that SASL name, and the "
                    "policy named anonymous applies to requests without a credential. A caller can grant "
                    "only permissions that it has itself.",
     .outcomes = "ok senseless precondition_failed"},
    {.code = 404,
     .name = "policy.get",
     .may = MAY_READ,
     .on = "/auth/policies/{name}",
     .method = "GET",
     .path = "/v1/auth/policies/{name}",
     .kind = OPERATION_QUERY,
     .level = 3,
     .args = &policy_name_record,
     .result = &policy_record,
     .apply = policy_get,
     .about = "Returns a policy with its rules.",
     .outcomes = "ok policy_not_found"},
    {.code = 405,
     .name = "policy.delete",
     .may = MAY_MANAGE,
     .on = "/auth/policies/{name}",
     .method = "DELETE",
     .path = "/v1/auth/policies/{name}",
     .kind = OPERATION_COMMAND,
     .level = 3,
     .effect = EFFECT_NEUTRAL,
     .args = &policy_name_record,
     .apply = policy_delete,
     .about = "Deletes a policy.",
     .description = "Tokens that refer to the policy stay valid, but lose the permissions that it granted.",
     .outcomes = "nothing policy_not_found"},
    {.code = 406,
     .name = "policy.list",
     .may = MAY_LIST,
     .on = "/auth/policies/{prefix}*",
     .method = "GET",
     .path = "/v1/auth/policies",
     .kind = OPERATION_QUERY,
     .level = 3,
     .page = "policies",
     .args = &policy_list_record,
     .result = &policies_record,
     .apply = policy_list,
     .about = "Lists the policies with their rules.",
     .outcomes = "ok"},
    {.code = 407,
     .name = "token.create",
     .may = MAY_MANAGE,
     .on = "/auth/tokens/{name}",
     .method = "POST",
     .path = "/v1/auth/tokens",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS,
     .level = 3,
     .effect = EFFECT_NEUTRAL,
     .args = &token_args_record,
     .result = &secret_record,
     .apply = token_create,
     .about = "Creates an access token and returns its secret.",
     .description = "coordd stores only a digest of the secret, so it cannot show the secret again. The "
                    "caller must have, or be allowed to manage, each of the policies. The token cannot "
                    "outlive the caller's own credential.",
     .outcomes = "created token_exists policy_not_found senseless"},
    {.code = 408,
     .name = "token.get",
     .may = MAY_READ,
     .on = "/auth/tokens/{name}",
     .method = "GET",
     .path = "/v1/auth/tokens/{name}",
     .kind = OPERATION_QUERY,
     .level = 3,
     .args = &token_name_record,
     .result = &token_record,
     .apply = token_get,
     .about = "Returns the policies and the expiry of an access token, without its secret.",
     .outcomes = "ok token_not_found"},
    {.code = 409,
     .name = "token.delete",
     .may = MAY_MANAGE,
     .on = "/auth/tokens/{name}",
     .method = "DELETE",
     .path = "/v1/auth/tokens/{name}",
     .kind = OPERATION_COMMAND,
     .level = 3,
     .effect = EFFECT_NEUTRAL,
     .args = &token_name_record,
     .apply = token_delete,
     .about = "Revokes an access token immediately on all nodes.",
     .outcomes = "nothing token_not_found"},
    {.code = 410,
     .name = "token.list",
     .may = MAY_LIST,
     .on = "/auth/tokens/{prefix}*",
     .method = "GET",
     .path = "/v1/auth/tokens",
     .kind = OPERATION_QUERY,
     .level = 3,
     .page = "tokens",
     .args = &token_list_record,
     .result = &tokens_record,
     .apply = token_list,
     .about = "Lists the access tokens, without their secrets.",
     .outcomes = "ok"},
    {.code = 418,
     .name = "token.rotate",
     .may = MAY_MANAGE,
     .on = "/auth/tokens/{name}",
     .method = "POST",
     .path = "/v1/auth/tokens/{name}/rotate",
     .kind = OPERATION_COMMAND,
     .level = 5,
     .effect = EFFECT_NEUTRAL,
     .args = &rotate_record,
     .result = &secret_record,
     .apply = token_rotate,
     .about = "Gives an access token a new secret and returns it.",
     .description = "The identity stays the same, and the old secret stays valid for the grace period. "
                    "coordd cannot show the new secret again. A rotation can shorten the grace period of "
                    "older secrets, and a grace of 0 ends them all. The token cannot outlive the caller's "
                    "own credential, and a rotation that would have to shorten its life fails with 403.",
     .outcomes = "ok token_not_found senseless secret_not_replayed"},
    {.code = AUTH_ADMINS_CODE,
     .name = "auth.admins",
     .kind = OPERATION_COMMAND,
     .level = ACCESS_ADMINS_LEVEL,
     .args = &node_admins_record,
     .apply = access_admins_report,
     .about = "Records which admin tokens a node accepts."},
    {.code = PROTECTED_DATA_CODE,
     .name = "auth.protected",
     .kind = OPERATION_COMMAND,
     .level = PROTECTED_DATA_LEVEL,
     .args = &protected_data_record,
     .apply = protected_data_store,
     .about = "Records which kinds of data are protected from clients without credentials."},
};
const struct operation *const operation_auth_begin = &operations[OP_BEGIN];

static void check(struct rows *rows, struct arena *arena)
{
    struct apply apply = {.rows = rows, .arena = arena};
    struct key from = key_of(KEY_TOKEN);
    struct slice key, value;
    size_t secrets = 0, credentials = 0;
    while (rows_next(rows, &from, 1, &key, &value)) {
        struct slice name = arena_copy(arena, slice_skip(key, 1));
        struct key own = key_with(KEY_TOKEN, name);
        struct token_row row;
        CHECK(row_get(&apply, key_slice(&own), &token_row_record, &row));
        secrets += secrets_check(rows, name, &row);
    }
    from = key_of(KEY_CREDENTIAL);
    while (rows_next(rows, &from, 1, &key, &value)) credentials++;
    CHECK(credentials <= secrets);
}

const struct primitive auth_primitive = {
    .name = "auth",
    .code = AUTH_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .timer = timer,
    .check = check,
};
