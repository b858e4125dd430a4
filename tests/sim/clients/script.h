/* The building blocks of a scripted run, which has no random clients or faults. */
#ifndef COORDD_TESTS_SIM_CLIENTS_SCRIPT_H
#define COORDD_TESTS_SIM_CLIENTS_SCRIPT_H

#include "tests/sim/clients/clients.h"

enum { NODES = 3, QUIET_MS = 300, LIMIT_MS = 30000 };

struct actor {
    struct connection connection;
    enum outcome outcome; /* The remaining fields describe the last response. */
    uint64_t revision, token, lease;
    bool can_stop;
};

void open_actor(struct actor *actor);
/* The format gives the arguments as `name=value` words. */
struct call *call_of(const char *operation, const char *format, ...) __attribute__((format(printf, 2, 3)));
void await_success(const struct actor *actor);
/* Sends the call and waits for its success. */
void ask(struct actor *actor, struct sim_node *at, struct call *call);
void run_for(uint64_t duration_ms);

struct sim_node *leader(void);
/* Place 0 is the leader, and the other places are the followers. */
struct sim_node *node_at(size_t place);
/* Waits for `coordd init`, a leader, the sessions of all nodes, and the level that the nodes support. */
void await_cluster(void);

#endif
