/* See access_gap.h. */
#include "coord/gap/access_gap.h"

const char *const client_port_names[CLIENT_PORTS] = {"http", "etcd", "zookeeper"};
static const unsigned served_data[CLIENT_PORTS] = {DATA_ALL, DATA_KEYS, DATA_ZNODES};

enum protection access_gap_protection(const struct port_settings *settings, enum client_port port)
{
    const struct port_addresses *addresses = &settings->ports[port];
    if (addresses->tls && settings->requires_certificate) return PROTECTION_CERTIFICATE;
    if (port == PORT_ZOOKEEPER && (addresses->plain || addresses->tls) && settings->zookeeper_requires_auth)
        return PROTECTION_REQUIRED_AUTH;
    /* In etcd and ZooKeeper, a CA makes certificates mandatory. HTTP clients never had that protection. */
    return port != PORT_HTTP && addresses->tls && settings->client_ca ? PROTECTION_CLIENT_CA
                                                                      : PROTECTION_NONE;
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
    return found == PROTECTION_CLIENT_CA && facts->access_control ? PROTECTION_NONE : found;
}

static const char *closing_setting(const struct access_facts *facts, const struct access_gap *gap)
{
    bool by_certificate =
        gap->protection == PROTECTION_CLIENT_CA || gap->protection == PROTECTION_CERTIFICATE;
    if (by_certificate && facts->settings.client_ca && !facts->settings.ports[gap->open_port].plain)
        return "--tls-client-auth required";
    if (gap->protection == PROTECTION_REQUIRED_AUTH && gap->open_port == PORT_ZOOKEEPER)
        return "--zookeeper-require-auth";
    return facts->access_control ? "a narrower anonymous policy" : "--admin-token-file";
}

struct access_gap access_gap_find(const struct access_facts *facts, enum client_port port)
{
    const struct port_addresses *addresses = &facts->settings.ports[port];
    struct access_gap gap = {.open_port = port};
    if (addresses->gap_accepted) return gap;
    gap.is_exposed =
        !facts->access_control && open_data(facts, port) &&
        (addresses->remote_plain || (addresses->remote_tls && !facts->settings.requires_certificate));
    for (unsigned i = 0; i < CLIENT_PORTS; i++) {
        enum client_port other = (port + i) % CLIENT_PORTS;
        enum protection protection = bypassed(facts, port, other);
        if (protection <= gap.protection) continue;
        gap.protection = protection;
        gap.protected_port = other;
    }
    if (gap.protection) gap.setting = closing_setting(facts, &gap);
    return gap;
}

struct slice access_gap_describe(const struct access_gap *gap, struct arena *arena)
{
    static const char *const titles[CLIENT_PORTS] = {"HTTP", "etcd", "ZooKeeper"};
    static const char *const demands[PROTECTIONS] = {
        [PROTECTION_CLIENT_CA] = "has a CA for client certificates",
        [PROTECTION_ACLS] = "protects the same data with ACLs",
        [PROTECTION_ETCD_USERS] = "has user authentication enabled",
        [PROTECTION_REQUIRED_AUTH] = "requires authentication for the same data",
        [PROTECTION_CERTIFICATE] = "requires a client certificate for the same data"};
    bool same_port = gap->open_port == gap->protected_port && gap->protection >= PROTECTION_REQUIRED_AUTH;
    return arena_printf(arena,
                        "serves clients without credentials on its %s port, although the %s port%s %s. Close "
                        "the gap with %s.",
                        titles[gap->open_port], titles[gap->protected_port],
                        same_port ? " of another address or member" : "", demands[gap->protection],
                        gap->setting);
}
