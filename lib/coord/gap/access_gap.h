/* An access gap is a port that gives a client without credentials what another port or address protects. */
#ifndef COORDD_COORD_GAP_ACCESS_GAP_H
#define COORDD_COORD_GAP_ACCESS_GAP_H

#include "base/arena.h"

/* Members exchange the values of these two enums, so only append to them. */
enum client_port { PORT_HTTP, PORT_ETCD, PORT_ZOOKEEPER, CLIENT_PORTS };
/* What protects a port apart from access control, which covers all ports alike. The highest value is reported. */
enum protection {
    PROTECTION_NONE,
    PROTECTION_CLIENT_CA, /* It protects nothing by itself, although the same setting does in etcd. */
    PROTECTION_ACLS,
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
    bool client_ca, requires_certificate, zookeeper_requires_auth;
};

enum { DATA_KEYS = 1, DATA_ZNODES = 2, DATA_OTHER = 4, DATA_ALL = 7 };

struct access_facts {
    struct port_settings settings;
    enum protection elsewhere[CLIENT_PORTS]; /* What the settings of the other members demand. */
    bool access_control, etcd_auth;
    unsigned anonymous_data; /* The kinds of data on which the policies give a right to every client. */
    bool anonymous_backups;
    bool bypasses_acl
        [CLIENT_PORTS]; /* With those rights, the port allows what the ACL of some znode denies. */
};

struct access_gap {
    enum protection protection; /* PROTECTION_NONE if there is no gap. */
    enum client_port open_port, protected_port;
    const char *setting; /* A literal that names what closes the gap. */
    bool is_exposed;     /* With or without a gap, other machines have full access without credentials. */
};

enum protection access_gap_protection(const struct port_settings *settings, enum client_port port);
/* Decides whether `port` is the open end of a gap that the operator has not accepted. */
struct access_gap access_gap_find(const struct access_facts *facts, enum client_port port);
/* The result continues a sentence that begins with the node's name, and ends with a zero byte. */
struct slice access_gap_describe(const struct access_gap *gap, struct arena *arena);

#endif
