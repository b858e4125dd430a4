/* An access gap is a port that would give a client without credentials what the operator has not chosen to share. */
#ifndef COORDD_COORD_GAP_ACCESS_GAP_H
#define COORDD_COORD_GAP_ACCESS_GAP_H

#include "base/arena.h"

struct apply;
struct operation;

/* Members exchange the values of these two enums, so only append to them. */
enum client_port { PORT_HTTP, PORT_ETCD, PORT_ZOOKEEPER, CLIENT_PORTS };
/* What protects a port apart from access control, which covers all ports alike. */
enum protection {
    PROTECTION_NONE,
    PROTECTION_ACLS = 2,
    PROTECTION_ETCD_USERS,
    PROTECTION_REQUIRED_AUTH,
    PROTECTION_CERTIFICATE,
    PROTECTIONS
};
extern const char *const client_port_names[CLIENT_PORTS];

/* A Unix socket is protected by its file mode, so it counts as neither kind of address. */
struct port_addresses {
    bool plain, tls;
    bool remote_plain, remote_tls; /* Other machines may reach such an address. */
    bool gap_accepted;
};
/* A struct of zeroes describes a node without ports. */
struct port_settings {
    struct port_addresses ports[CLIENT_PORTS];
    bool has_ports; /* It is false in the sandbox, which protects nothing. */
    bool client_ca, requires_certificate, zookeeper_requires_auth;
};

/* The kinds of data. The cluster's status is no client's data, so only a closed port withholds it. */
enum { DATA_KEYS = 1, DATA_ZNODES = 2, DATA_OTHER = 4, DATA_ALL = 7, DATA_STATUS = 8 };

struct access_facts {
    struct port_settings settings;
    enum protection elsewhere[CLIENT_PORTS]; /* What the settings of the other members demand. */
    bool access_control, etcd_auth;
    unsigned anonymous_data; /* The kinds of data on which the policies give a right to every client. */
    bool anonymous_backups;
    /* With those rights, the port would allow what the ACL of some znode denies, or that is not known yet. */
    bool bypasses_acl[CLIENT_PORTS], may_bypass_acl[CLIENT_PORTS];
    bool
        had_acls; /* This process has seen such an ACL for the HTTP port, which may have been deleted since. */
    uint64_t open_import; /* The import of znodes that was in progress when that ACL appeared, or 0. */
};

/* Why a port serves nothing at all to clients without credentials. */
enum closure { CLOSURE_NONE, CLOSURE_NETWORK, CLOSURE_OPTIONAL_CERTIFICATE };

/* A struct of zeroes describes a port that withholds nothing. */
struct access_gap {
    enum client_port port;
    enum closure closure;
    bool closed_since_start; /* The cause is then this node's settings, so its clients should fail over. */
    enum protection bypassed[CLIENT_PORTS]; /* The protection of each port whose data this one would serve. */
    unsigned withheld;  /* The kinds of data that clients without credentials do not get. */
    unsigned undecided; /* Further kinds, for which the search for ACLs has not ended. */
    bool access_control;
    uint64_t open_import;
    /* Only the primitives know what a request concerns, so the node sets this (primitive/gap/request_data.h). */
    unsigned (*data_of_request)(struct apply *apply, const struct operation *operation, const void *args);
};

enum protection access_gap_protection(const struct port_settings *settings, enum client_port port);
/* A port whose gap the operator has accepted withholds nothing. */
struct access_gap access_gap_find(const struct access_facts *facts, enum client_port port);
/* Returns the kinds of data that a plain HTTP address would withhold because some port protects them, whether or not
 * this node has such an address, and even if it accepts that gap. */
unsigned access_gap_protected_data(struct access_facts facts);
/* Explains why the port withholds some of `data`, and names both remedies. The result ends with a zero byte. */
struct slice access_gap_describe(const struct access_gap *gap, unsigned data, struct arena *arena);
/* Returns why a node with these facts must not start, or NULL. A closed port is always a reason. Any other gap is one
 * only during an upgrade, because the earlier version has served the clients that would now be denied. */
const char *access_gap_refusal(const struct access_facts *facts, bool upgrades, struct arena *arena);
/* Whether data at this cluster feature level was last served by a version that left gaps open. */
bool access_gap_was_open_at(uint64_t level);

#endif
