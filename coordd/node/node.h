/* The node: one thread that turns what came in into what is saved, sent, applied and answered.
 *
 * The same code runs in the simulator: it sees the world only through the mailbox, clock.h, storage/ and
 * peers.h. */
#ifndef COORDD_NODE_H
#define COORDD_NODE_H

#include "api/call/mailbox.h"

struct node_settings {
    const char *data_dir;
    const char *name; /* NULL: what the data directory says, "n1" when it is new */
    uint64_t heartbeat_ms, election_ms;
    uint64_t log_keep_bytes; /* of the log, behind what the state has, for members that were away */
    uint64_t level; /* the most that this node says and does (coord/level.h); 0: the newest it knows */
    struct mailbox *mailbox;
    struct figures *figures; /* for /metrics; NULL: not wanted */
    /* NULL where not given: */
    const char *peer_listen, *advertise_peer; /* HOST:PORT */
    const char
        *initial_cluster; /* "n1=HOST:PORT,n2=HOST:PORT": founds the cluster; later says where they are */
    const char *join;     /* HOST:PORT of a member: enters its cluster; later finds it again */
    bool open;            /* it listens to others than this machine */
    bool admin;           /* this node knows an admin token: access control begins */
    const char *cluster_secret_file, *second_cluster_secret_file, *peer_cert, *peer_key, *peer_ca;
};

struct node;

/* Opens the data directory and the peer port, and restores what is there. NULL with one line for the operator
 * in error. */
struct node *node_open(const struct node_settings *settings, char *error, size_t error_size);
const char *node_name(const struct node *node);
/* It is the only member of its cluster. */
bool node_is_alone(const struct node *node);
/* Before the first turn: it depends on no other node, and is ready after a few turns. */
bool node_serves_at_once(const struct node *node);

/* For the functions of peers.h that the main thread calls to reload secrets and certificates. */
struct peers *node_peers(const struct node *node);

/* One turn: waits for something to do, does it all. False once it has stopped (NOTICE_STOP): everybody is
 * answered and the state is saved. */
bool node_turn(struct node *node);
void node_close(struct node *node);

#endif
