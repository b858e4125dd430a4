/* See access_gap.h. */
#include "coord/gap/access_gap.h"

#include "base/buffer.h"
#include "coord/level.h"

const char *const client_port_names[CLIENT_PORTS] = {"http", "etcd", "zookeeper"};
static const unsigned served_data[CLIENT_PORTS] = {DATA_ALL, DATA_KEYS, DATA_ZNODES};

enum protection access_gap_protection(const struct port_settings *settings, enum client_port port)
{
    const struct port_addresses *addresses = &settings->ports[port];
    if (addresses->tls && settings->requires_certificate) return PROTECTION_CERTIFICATE;
    if (port == PORT_ZOOKEEPER && (addresses->plain || addresses->tls) && settings->zookeeper_requires_auth)
        return PROTECTION_REQUIRED_AUTH;
    return PROTECTION_NONE;
}

/* Under access control, the etcd port applies the policy `anonymous` as the other ports do. */
static bool demands_etcd_user(const struct access_facts *facts, enum client_port port)
{
    return port == PORT_ETCD && facts->etcd_auth && !facts->access_control;
}

/* Returns the kinds of data that a client without credentials gets. A backup contains all kinds. */
static unsigned open_data(const struct access_facts *facts, enum client_port port)
{
    const struct port_settings *settings = &facts->settings;
    bool connects =
        settings->ports[port].plain || (settings->ports[port].tls && !settings->requires_certificate);
    if (!connects || demands_etcd_user(facts, port)) return 0;
    if (port == PORT_ZOOKEEPER)
        return settings->zookeeper_requires_auth ? 0 : facts->anonymous_data & DATA_ZNODES;
    return facts->anonymous_backups ? DATA_ALL : facts->anonymous_data & served_data[port];
}

static enum protection stronger(enum protection one, enum protection other)
{
    return one > other ? one : other;
}

static enum protection bypassed(const struct access_facts *facts, enum client_port open,
                                enum client_port port)
{
    if (!(open_data(facts, open) & served_data[port])) return PROTECTION_NONE;
    enum protection found = stronger(access_gap_protection(&facts->settings, port), facts->elsewhere[port]);
    if (port == PORT_ETCD && facts->etcd_auth) found = stronger(found, PROTECTION_ETCD_USERS);
    if (port == PORT_ZOOKEEPER && facts->bypasses_acl[open]) found = stronger(found, PROTECTION_ACLS);
    return found;
}

/* Without access control, the HTTP port would bypass every ACL, so `bypasses_acl` shows whether the tree has one.
 * Deleting the last such znode exposes nothing, and its application must be able to create it again. */
static enum closure closure_of(const struct access_facts *facts, enum client_port port)
{
    const struct port_settings *settings = &facts->settings;
    const struct port_addresses *addresses = &settings->ports[port];
    if (facts->access_control || !open_data(facts, port)) return CLOSURE_NONE;
    if (addresses->tls && settings->client_ca && !settings->requires_certificate)
        return CLOSURE_OPTIONAL_CERTIFICATE;
    bool remote = addresses->remote_plain || (addresses->remote_tls && !settings->requires_certificate);
    bool has_acls = port == PORT_ZOOKEEPER && (facts->bypasses_acl[PORT_HTTP] || facts->had_acls);
    return remote && !has_acls ? CLOSURE_NETWORK : CLOSURE_NONE;
}

static unsigned bypassed_data(const struct access_gap *gap)
{
    unsigned data = 0;
    for (enum client_port other = PORT_HTTP; other < CLIENT_PORTS; other++)
        if (gap->bypassed[other]) data |= served_data[other];
    return data;
}

struct access_gap access_gap_find(const struct access_facts *facts, enum client_port port)
{
    struct access_gap gap = {
        .port = port, .access_control = facts->access_control, .open_import = facts->open_import};
    if (facts->settings.ports[port].gap_accepted) return gap;
    gap.closure = closure_of(facts, port);
    if (gap.closure) gap.withheld = DATA_ALL | DATA_STATUS;
    for (enum client_port other = PORT_HTTP; other < CLIENT_PORTS; other++)
        gap.bypassed[other] = bypassed(facts, port, other);
    gap.withheld |= bypassed_data(&gap);
    if (facts->may_bypass_acl[port]) gap.undecided = open_data(facts, port) & DATA_ZNODES & ~gap.withheld;
    return gap;
}

unsigned access_gap_protected_data(struct access_facts facts)
{
    facts.settings.ports[PORT_HTTP].plain |= facts.settings.has_ports;
    facts.settings.ports[PORT_HTTP].gap_accepted = false;
    struct access_gap gap = access_gap_find(&facts, PORT_HTTP);
    return bypassed_data(&gap);
}

/* --- messages --- */

static const char *const titles[CLIENT_PORTS] = {"HTTP", "etcd", "ZooKeeper"};

static struct slice describe_bypass(const struct access_gap *gap, unsigned data, struct arena *arena)
{
    static const char *const objects[CLIENT_PORTS] = {"any data", "keys or backups", "znodes or backups"};
    static const char *const reasons[PROTECTIONS] = {
        [PROTECTION_NONE] = "may protect them with ACLs",
        [PROTECTION_ACLS] = "protects znodes with ACLs",
        [PROTECTION_ETCD_USERS] = "has user authentication enabled",
        [PROTECTION_REQUIRED_AUTH] = "has --zookeeper-require-auth on some node",
        [PROTECTION_CERTIFICATE] = "requires a client certificate on some address"};
    enum client_port other = PORT_HTTP;
    while (other < PORT_ZOOKEEPER && !(gap->bypassed[other] && served_data[other] & data)) other++;
    return arena_printf(
        arena, "the %s port must not serve %s to clients without credentials, because the %s port %s",
        titles[gap->port], objects[other], titles[other], reasons[gap->bypassed[other]]);
}

static struct slice describe_cause(const struct access_gap *gap, unsigned data, struct arena *arena)
{
    if (gap->closure == CLOSURE_NETWORK)
        return arena_printf(arena, "the %s port listens on a network, but requires no credentials",
                            titles[gap->port]);
    if (gap->closure == CLOSURE_OPTIONAL_CERTIFICATE)
        return arena_printf(arena, "the %s port has --tls-client-ca, but requires no certificate or token",
                            titles[gap->port]);
    return describe_bypass(gap, data, arena);
}

static const char *remedy_of(const struct access_gap *gap)
{
    if (gap->access_control)
        return "give the clients credentials and remove that data from the policy anonymous";
    if (gap->closure == CLOSURE_OPTIONAL_CERTIFICATE)
        return "set --tls-client-auth required or --admin-token-file";
    if (gap->port == PORT_ZOOKEEPER) return "set --zookeeper-require-auth or --admin-token-file";
    return "turn on access control with --admin-token-file";
}

static struct slice describe(const struct access_gap *gap, unsigned data, struct slice ports,
                             const char *precondition, struct arena *arena)
{
    struct slice cause = describe_cause(gap, data, arena);
    return arena_printf(arena,
                        "%.*s; %s%s, or, if only trusted clients can connect, set --accept-access-gap %.*s",
                        SLICE_ARGS(cause), precondition, remedy_of(gap), SLICE_ARGS(ports));
}

struct slice access_gap_describe(const struct access_gap *gap, unsigned data, struct arena *arena)
{
    return describe(gap, data, slice_text(client_port_names[gap->port]), "", arena);
}

/* The message names the whole value of the setting, so that one more start succeeds. */
const char *access_gap_refusal(const struct access_facts *facts, bool upgrades, struct arena *arena)
{
    struct access_gap first = {0};
    struct buffer ports = {0};
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++) {
        struct access_gap gap = access_gap_find(facts, port);
        bool refuses = gap.closure || (upgrades && gap.withheld);
        if (refuses && !first.withheld) first = gap;
        if (refuses || facts->settings.ports[port].gap_accepted)
            buffer_printf(&ports, "%s%s", ports.size ? "," : "", client_port_names[port]);
    }
    const char *precondition = upgrades && !facts->access_control
                                   ? "to lock out no client of the cluster, return to the previous "
                                     "version, give all clients credentials, and only then "
                                   : "";
    struct slice text = first.withheld ? describe(&first, DATA_ALL, buffer_slice(&ports), precondition, arena)
                                       : (struct slice){0};
    buffer_free(&ports);
    if (text.size && !first.closure)
        text = arena_printf(arena, "the previous version served clients that this one would deny: %.*s",
                            SLICE_ARGS(text));
    return (const char *)text.data;
}

/* A cluster that has only just been created is still at the oldest level. */
bool access_gap_was_open_at(uint64_t level)
{
    enum { GAPS_CLOSED_LEVEL = 11 };
    return level > LEVEL_OLDEST && level < GAPS_CLOSED_LEVEL;
}
