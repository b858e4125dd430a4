/* struct node, and the services that all of its modules use: the time, the Raft status and sending.
 *
 * Any file may read any field. A struct is changed only by the source file that belongs to the header which
 * defines it; tests/tidy/rules.py checks this. The context itself is filled by startup.c and afterwards
 * changed only by the functions here, except for the scratch space and the metrics, which all modules
 * share. */
#ifndef COORDD_NODE_CONTEXT_H
#define COORDD_NODE_CONTEXT_H

#include "api/call/boottime.h"
#include "api/metrics/node_view.h"
#include "coordd/node/applying.h"
#include "coordd/node/cluster/module.h"
#include "coordd/node/disk/module.h"
#include "coordd/node/leader/leadership.h"
#include "coordd/node/node.h"
#include "coordd/node/readiness.h"
#include "coordd/node/request/module.h"
#include "coordd/node/time/module.h"
#include "coordd/node/wire.h"
#include "storage/datadir.h"

#ifndef APPEND_BYTES_MAX /* The simulator defines a smaller value, so that its short runs reach this limit. */
#define APPEND_BYTES_MAX ((size_t)1024 * 1024) /* The size of the entries in one Raft message. */
#endif

struct node {
    /* Configuration and resources. */
    struct node_settings settings;
    struct raftlog_identity identity;
    struct datadir *directory;
    struct datadir_contents contents;
    struct rows *rows;
    struct raft *raft; /* NULL while the node belongs to no cluster. */
    struct peers *peers;
    struct pending *pending;
    struct watches *watches;
    struct lease_clock *leases;
    struct heartbeats *heartbeats;

    /* The current turn, which is one iteration of the event loop. */
    uint64_t opened_ms;        /* When this process started. */
    uint64_t now_ms;           /* When the turn collected its input. */
    uint64_t saved_ms;         /* When the turn's save ended and its responses left, perhaps much later. */
    struct raft_status status; /* As of the last node_refresh_status. */
    bool run_again;            /* The next turn must start without waiting. */
    bool crowded;              /* A read had to wait in this turn; see node_is_crowded. */
    bool stopping, stopped;
    uint64_t stopping_ms; /* When the shutdown began. */

    /* Scratch space and metrics, which every module may write. */
    struct arena arena;    /* Reset after each entry or query. */
    struct arena turn;     /* Reset in each turn. */
    struct buffer payload; /* The command that is being proposed, or the frame that is being sent. */
    struct node_view view; /* What the API threads see of the node (view.h). */

    /* The modules. */
    struct applying apply;
    struct request_module request;
    struct leadership leader;
    struct cluster_module cluster;
    struct disk_module disk;
    struct time_module time;
    struct readiness readiness;
};

/* --- services for all modules --- */

bool node_send(struct node *node, uint64_t to, enum wire_kind kind, const void *data);
/* Whether the state has yet to reach LEVEL_FLOOR (cluster/levels.c). */
bool node_is_below_floor(const struct node *node);
/* Returns the level that every linked member supports: that of the state, and at least LEVEL_FLOOR. */
uint64_t node_level(const struct node *node);
/* Encodes arguments at that level, for a frame to the leader. The result is valid for this turn. */
struct slice node_encode_args(struct node *node, const struct operation *operation, const void *args);
/* Returns the term in which this node can have commands proposed, by itself or by a known leader, or 0. */
uint64_t node_open_term(const struct node *node);
/* Returns how long a request may wait for a leader. */
uint64_t node_hold_ms(const struct node *node);
/* Returns the time at which reads are evaluated. Unlike the time of the last entry, it advances without
 * writes. */
uint64_t node_read_time_ms(const struct node *node);
/* Returns NULL if the configuration in force has no such member. */
const struct raft_member *node_member(const struct node *node, uint64_t id);
/* Returns "" if the configuration has no such member. */
const char *node_member_name(const struct node *node, uint64_t id);
/* Records that the node fails to start because of its settings. Always returns false. */
bool node_misconfigured(const struct node *node);

/* Sends a frame to every other member. */
static inline void node_broadcast(struct node *node, enum wire_kind kind, const void *data)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    for (size_t i = 0; i < config->member_count; i++)
        if (config->members[i].node != node->identity.node)
            node_send(node, config->members[i].node, kind, data);
}

/* Makes the next turn start without waiting for input. */
static inline void node_run_again(struct node *node)
{
    node->run_again = true;
}

/* Whether the API threads hold so many large responses that reads must wait until those have been sent. */
static inline bool node_is_crowded(struct node *node)
{
    bool crowded = response_backlog_is_full();
    node->crowded |= crowded;
    return crowded;
}

/* --- changes of the context --- */

/* Sets the time of a new turn and clears the flags of the previous one. */
void node_begin_turn(struct node *node, uint64_t now_ms);
/* Called when the turn has collected its input. Resets saved_ms and the turn's arena. */
void node_begin_step(struct node *node);
/* Sets the time of a turn of a node that has no cluster yet. */
void node_set_time(struct node *node, uint64_t now_ms);
/* Reads the clock into saved_ms before responses are built, because they report the remaining TTLs of
 * leases. */
void node_refresh_clock(struct node *node);
void node_refresh_status(struct node *node);
/* Passes the current rows, index and time to the watches and to the pending calls. */
void node_publish_state(struct node *node);
/* Called after a snapshot or a compacted copy has replaced contents.state. */
void node_state_replaced(struct node *node);
/* Makes the node behave as if it had been started without --join and --initial-cluster. */
void node_ignore_cluster_flags(struct node *node);
void node_begin_stopping(struct node *node);
/* Makes the current turn the last one. */
void node_mark_stopped(struct node *node);

#endif
