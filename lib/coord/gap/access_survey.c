/* See access_survey.h. */
#include "coord/gap/access_survey.h"

#include "coord/access/access.h"
#include "coord/access/rule_set.h"
#include "coord/budget.h"
#include "coord/codec/record_bounds.h"
#include "coord/primitive/backup.h"
#include "coord/primitive/znode/znode_acl.h"
#include "coord/primitive/znode/znode_tree.h"

/* --- policies --- */

/* The cluster's status and its metrics are no client's data. */
static bool has_other_data(const struct identity *identity, enum may may)
{
    for (struct slice rest = identity->rules, path; rule_set_next(&rest, may, &path);)
        if (!slice_starts_with(path, SLICE("/cluster")) && !slice_starts_with(path, SLICE("/metrics")))
            return true;
    return identity->all;
}

static unsigned data_of(const struct identity *identity)
{
    unsigned data = 0;
    for (enum may may = MAY_READ; may <= MAY_MANAGE; may++) {
        if (identity_may_some(identity, may, SLICE("/kv/"))) data |= DATA_KEYS;
        if (identity_may_some(identity, may, SLICE(ZNODE_PREFIX "/"))) data |= DATA_ZNODES;
        if (has_other_data(identity, may)) data |= DATA_OTHER;
    }
    return data;
}

/* A client that may turn access control off can get all rights. */
static const struct identity *anonymous_rights(struct apply *apply)
{
    static const struct identity unrestricted = {.all = true};
    if (!access_is_on(apply->rows)) return &unrestricted;
    const struct identity *identity = access_identity(apply);
    return identity_may(identity, MAY_OPERATE, SLICE("/auth"), false) ? &unrestricted : identity;
}

/* --- ACLs --- */

/* What a client without credentials can do to znodes through one port. */
struct reach {
    const struct identity *identity;
    bool backups;
};

static bool protects_children(struct slice acl)
{
    return !znode_acl_allows(acl, (struct list){0}, ZNODE_MAY_DELETE);
}

bool access_survey_acl_restricts(struct slice acl)
{
    return !znode_acl_is_public(acl) || protects_children(acl);
}

/* An ACL also hides the names of a znode's children, which a list of the HTTP API shows. */
static bool is_bypassed(const struct znode *znode, struct reach reach)
{
    if (!access_survey_acl_restricts(znode->acl) ||
        slice_is(znode->path, znode_built_in[ZNODE_BUILT_IN_CONFIG]))
        return false;
    struct long_key object;
    struct slice below = znode_object(&object, znode->path);
    if (znode->path.size > 1) below = long_key_byte(&object, '/');
    if (protects_children(znode->acl) && identity_may_some(reach.identity, MAY_MANAGE, below)) return true;
    return !znode_acl_is_public(znode->acl) &&
           (reach.backups || identity_may_some(reach.identity, MAY_READ, below));
}

static void continue_at(struct acl_search *search, struct slice key)
{
    search->next.size = 0;
    buffer_add_slice(&search->next, slice_skip(key, 1));
}

/* Returns false if the last pass has found nothing, and nothing has changed since it began. */
static bool begin_pass(struct acl_search *search, struct rows *rows)
{
    struct znode_totals totals = znode_totals_of(rows);
    struct tree_version version = {totals.zxid, totals.znodes, access_revision(rows)};
    if (!search->found && memcmp(&version, &search->version, sizeof version) == 0) return false;
    search->version = version;
    search->next.size = 0;
    search->found_in_pass = false;
    search->running = true;
    return true;
}

/* Returns true if `found` is up to date. */
static bool search_step(struct acl_search *search, struct apply *apply, struct reach reach)
{
    if (!search->running && !begin_pass(search, apply->rows)) return true;
    uint64_t limit = apply->bytes_moved + MOVED_DEFER;
    struct long_key from;
    struct slice key, value;
    long_key_with(&from, KEY_ZNODE, buffer_slice(&search->next));
    for (size_t count = 1; rows_next_long(apply->rows, &from, 1, &key, &value); count++) {
        struct znode znode;
        znode_load_by_key(apply, key, &znode);
        if (is_bypassed(&znode, reach)) {
            continue_at(search, znode_key(&from, KEY_ZNODE, znode.path));
            search->found = search->found_in_pass = true;
            return true;
        }
        if (count == ACCESS_SURVEY_STEP_ZNODES || budget_moved_over(apply, limit)) {
            continue_at(search, long_key_slice(&from));
            return false;
        }
    }
    search->running = false;
    search->found = search->found_in_pass;
    return !search->found;
}

static bool survey_port(struct acl_search *search, struct apply *apply, const struct identity *identity,
                        struct access_facts *facts, enum client_port port)
{
    bool settled = true;
    facts->bypasses_acl[port] = true;
    if (access_gap_find(facts, port).protection == PROTECTION_ACLS)
        settled = search_step(search, apply, (struct reach){identity, facts->anonymous_backups});
    else
        *search = (struct acl_search){.next = search->next};
    facts->bypasses_acl[port] = search->found;
    return settled;
}

/* --- steps --- */

/* The etcd port reveals znodes only in a backup. */
bool access_survey_step(struct access_survey *survey, struct rows *rows, struct access_facts *facts)
{
    static const struct caller anonymous = {.kind = CALLER_NOBODY};
    static const struct identity no_rights;
    struct arena arena = {0};
    struct apply apply;
    apply_begin(&apply, rows, &arena, 0, 0, 0);
    apply.caller = &anonymous;
    const struct identity *rights = anonymous_rights(&apply);
    facts->access_control = access_is_on(rows);
    facts->etcd_auth = access_is_on_for_etcd(rows);
    facts->anonymous_data = data_of(rights);
    facts->anonymous_backups =
        rights->all ||
        access_admits(&apply, operation_backup, record_with_defaults(operation_backup->args, &arena));
    bool settled = survey_port(&survey->http, &apply, rights, facts, PORT_HTTP);
    settled &= survey_port(&survey->etcd, &apply, &no_rights, facts, PORT_ETCD);
    arena_free(&arena);
    return settled;
}

void access_survey_free(struct access_survey *survey)
{
    buffer_free(&survey->http.next);
    buffer_free(&survey->etcd.next);
}
