/* See access_survey.h. */
#include "coord/primitive/gap/access_survey.h"

#include "base/hash.h"
#include "coord/access/backup_access.h"
#include "coord/access/rule_set.h"
#include "coord/budget.h"
#include "coord/event.h"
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

/* Leases, users, quotas and the audit trail name or affect keys and znodes too. */
static unsigned data_of(const struct identity *identity)
{
    static const struct {
        const char *root;
        unsigned data;
    } roots[] = {{"/kv/", DATA_KEYS},   {"/guards/", DATA_KEYS},         {"/leases/", DATA_KEYS},
                 {"/auth/", DATA_KEYS}, {ZNODE_PREFIX "/", DATA_ZNODES}, {"/quotas/", DATA_ALL},
                 {"/events", DATA_ALL}};
    unsigned data = 0;
    for (enum may may = MAY_READ; may <= MAY_MANAGE; may++) {
        for (size_t i = 0; i < sizeof roots / sizeof *roots; i++)
            if (identity_may_some(identity, may, slice_text(roots[i].root))) data |= roots[i].data;
        if (has_other_data(identity, may)) data |= DATA_OTHER;
    }
    return data;
}

/* A client that may turn access control off can get all rights. */
static const struct identity *anonymous_rights(struct apply *apply, const struct access_facts *facts)
{
    static const struct caller anonymous = {.kind = CALLER_NOBODY};
    static const struct identity unrestricted = {.all = true};
    if (!facts->access_control) return &unrestricted;
    apply->caller = &anonymous;
    const struct identity *identity = access_identity(apply);
    return identity_may(identity, MAY_OPERATE, SLICE("/auth"), false) ? &unrestricted : identity;
}

static bool may_back_up(struct apply *apply, const struct identity *identity)
{
    return identity_may(identity, MAY_OPERATE, SLICE("/cluster"), false) ||
           backup_access_admits(apply, operation_backup);
}

/* --- ACLs --- */

/* What a client without credentials can do to znodes through one port. */
struct reach {
    const struct identity *identity;
    bool backups; /* It can take a backup, or read the names of znodes in the audit trail. */
};

static bool protects_children(struct slice acl)
{
    return !znode_acl_allows(acl, (struct list){0}, ZNODE_MAY_DELETE);
}

static bool restricts(struct slice acl)
{
    return !znode_acl_is_public(acl) || protects_children(acl);
}

/* An ACL also hides the names of a znode's children, which a list of the HTTP API shows. */
static bool is_bypassed(const struct znode *znode, struct reach reach)
{
    if (!restricts(znode->acl) || slice_is(znode->path, znode_built_in[ZNODE_BUILT_IN_CONFIG])) return false;
    struct long_key object;
    struct slice below = znode_object(&object, znode->path);
    if (znode->path.size > 1) below = long_key_byte(&object, '/');
    if (protects_children(znode->acl) && identity_may_some(reach.identity, MAY_MANAGE, below)) return true;
    return !znode_acl_is_public(znode->acl) &&
           (reach.backups || identity_may_some(reach.identity, MAY_READ, below));
}

static void continue_at(struct acl_search *search, struct slice name)
{
    search->next.size = 0;
    buffer_add_slice(&search->next, name);
}

static void pause_at(struct acl_search *search, const struct znode *znode)
{
    struct long_key key;
    continue_at(search, slice_skip(znode_key(&key, KEY_ZNODE, znode->path), 1));
    search->running = search->found = search->found_in_pass = true;
}

static void restart(struct acl_search *search)
{
    search->next.size = 0;
    search->found_in_pass = false;
    search->running = true;
}

static void search_step(struct acl_search *search, struct apply *apply, struct reach reach)
{
    uint64_t limit = apply->bytes_moved + MOVED_DEFER;
    struct long_key from;
    struct slice key, value;
    long_key_with(&from, KEY_ZNODE, buffer_slice(&search->next));
    for (size_t count = 1; rows_next_long(apply->rows, &from, 1, &key, &value); count++) {
        struct znode znode;
        znode_load_by_key(apply, key, &znode);
        if (is_bypassed(&znode, reach)) {
            pause_at(search, &znode);
            return;
        }
        if (count == ACCESS_SURVEY_STEP_ZNODES || budget_moved_over(apply, limit)) {
            continue_at(search, slice_skip(long_key_slice(&from), 1));
            return;
        }
    }
    search->running = search->found = search->found_in_pass;
    if (search->found) restart(search);
}

/* An import writes znodes without events, so it needs a new pass. */
static void follow_entry(struct acl_search *search, struct apply *apply, const struct apply *entry,
                         struct reach reach)
{
    if (search->found_in_pass) return;
    if (znode_totals_of(apply->rows).import) restart(search);
    for (const struct event *event = entry->events.first; event; event = event->link.next) {
        struct znode znode;
        if (event->primitive != &znode_primitive ||
            (event->kind->code != ZNODE_CREATED && event->kind->code != ZNODE_ACL_CHANGED) ||
            !znode_load(apply, slice_skip(event->path, strlen(ZNODE_PREFIX)), &znode) ||
            !is_bypassed(&znode, reach))
            continue;
        pause_at(search, &znode);
        return;
    }
}

static bool depends_on_acls(struct access_facts without, enum client_port searched)
{
    struct access_facts with = without;
    without.bypasses_acl[searched] = false;
    with.bypasses_acl[searched] = true;
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++)
        if (access_gap_find(&with, port).withheld != access_gap_find(&without, port).withheld) return true;
    return access_gap_protected_data(with) != access_gap_protected_data(without);
}

/* --- steps --- */

struct step {
    struct apply reading;
    const struct apply *entry;
    struct access_facts *facts;
    bool rechecks;
};

static void survey_port(struct acl_search *search, struct step *step, const struct identity *identity,
                        enum client_port port)
{
    struct access_facts *facts = step->facts;
    struct reach reach = {identity, facts->anonymous_backups ||
                                        identity_may(identity, MAY_READ, SLICE("/events"), false)};
    uint64_t rights =
        hash_bytes(HASH_BEGIN, identity->rules) << 3 | 4 | (uint64_t)identity->all << 1 | reach.backups;
    if (!depends_on_acls(*facts, port)) {
        *search = (struct acl_search){.next = search->next};
    } else if (search->rights != rights) {
        search->rights = rights;
        search->was_clear = false;
        restart(search);
    } else if (step->entry && step->entry->saved_acl) {
        follow_entry(search, &step->reading, step->entry, reach);
    }
    if (search->running && (!search->found || step->rechecks)) search_step(search, &step->reading, reach);
    if (port == PORT_HTTP && search->found && !facts->bypasses_acl[port]) {
        facts->had_acls = true;
        facts->open_import = search->was_clear ? znode_totals_of(step->reading.rows).import : 0;
    }
    search->was_clear |= search->rights && !search->running && !search->found;
    facts->bypasses_acl[port] = search->found;
    facts->may_bypass_acl[port] = search->running && !search->found;
}

/* The etcd port reveals znodes only in a backup. */
static void run_step(struct access_survey *survey, struct rows *rows, struct step step)
{
    static const struct identity no_rights;
    struct access_facts *facts = step.facts;
    struct arena arena = {0};
    apply_begin(&step.reading, rows, &arena, 0, 0, 0);
    facts->access_control = survey->assumes_access_control || access_is_on(rows);
    facts->etcd_auth = access_is_on_for_etcd(rows);
    const struct identity *rights = anonymous_rights(&step.reading, facts);
    facts->anonymous_data = data_of(rights);
    facts->anonymous_backups = may_back_up(&step.reading, rights);
    survey_port(&survey->http, &step, rights, PORT_HTTP);
    survey_port(&survey->etcd, &step, &no_rights, PORT_ETCD);
    arena_free(&arena);
}

void access_survey_update(struct access_survey *survey, struct rows *rows, const struct apply *entry,
                          struct access_facts *facts)
{
    run_step(survey, rows, (struct step){.entry = entry, .facts = facts});
}

void access_survey_recheck(struct access_survey *survey, struct rows *rows, struct access_facts *facts)
{
    run_step(survey, rows, (struct step){.facts = facts, .rechecks = true});
}

bool access_survey_is_undecided(const struct access_facts *facts)
{
    return facts->may_bypass_acl[PORT_HTTP] || facts->may_bypass_acl[PORT_ETCD];
}

/* Users and ACLs are data, so rows that lag cannot show that these two ports have no protection. */
static struct access_facts without_ports_that_data_protects(struct access_facts facts)
{
    for (enum client_port port = PORT_ETCD; port <= PORT_ZOOKEEPER; port++)
        facts.settings.ports[port] =
            (struct port_addresses){.gap_accepted = facts.settings.ports[port].gap_accepted};
    return facts;
}

const char *access_survey_refusal(struct access_survey *survey, struct rows *rows, struct access_facts *facts,
                                  struct arena *arena)
{
    bool upgrades = rows && access_gap_was_open_at(level_of(rows));
    if (!rows) {
        facts->access_control = survey->assumes_access_control;
        facts->anonymous_data = facts->access_control ? 0 : DATA_ALL;
        return access_gap_refusal(facts, false, arena);
    }
    do {
        access_survey_update(survey, rows, NULL, facts);
    } while (access_survey_is_undecided(facts) &&
             (upgrades || access_gap_find(facts, PORT_ZOOKEEPER).closure));
    struct access_facts known =
        survey->may_lag && !upgrades ? without_ports_that_data_protects(*facts) : *facts;
    return access_gap_refusal(&known, upgrades, arena);
}

void access_survey_forget(struct access_survey *survey)
{
    survey->http.rights = survey->etcd.rights = 0;
}

void access_survey_free(struct access_survey *survey)
{
    buffer_free(&survey->http.next);
    buffer_free(&survey->etcd.next);
}
