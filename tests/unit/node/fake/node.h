/* The fake node: a real struct node whose surroundings the test controls through the variable `fake`. tests/unit/README.md explains which parts are fake. */
#ifndef COORDD_TESTS_UNIT_NODE_FAKE_NODE_H
#define COORDD_TESTS_UNIT_NODE_FAKE_NODE_H

#include "coord/coord.h"
#include "coord/journal/journal.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"
#include "coordd/process/clock.h"
#include "coordd/node/propose.h"
#include "coordd/node/request/pending.h"
#include "storage/snapshot/snapshot.h"
#include "tests/unit/cmocka_all.h"

enum {
    FAKE_HEARTBEAT_MS = 100,
    FAKE_ELECTION_MS = 1000,
    FAKE_FRAMES_MAX = 4096,
    FAKE_ENTRIES_MAX = 4096,
    FAKE_LINES = 4,
    FAKE_FILE = 1 << 30, /* The descriptor of a finished snapshot. */
};
#define FAKE_EPOCH_MS UINT64_C(1800000000000) /* The correct time of day when the monotonic clock is 0. */

struct fake_clock {
    uint64_t now_ms;           /* The monotonic clock. */
    uint64_t ahead_ms;         /* The error of the wall clock. */
    uint64_t turn_ms;          /* The time that passes whenever a node waits for input. */
    uint64_t (*work_us)(void); /* If set, returns the total time of the node's work, which steady_us adds. */
};

struct fake_frame {
    uint64_t from, to;
    uint64_t process; /* Only `accepts` sets this. */
    enum wire_kind kind;
    struct slice body;
};

struct fake_network {
    bool busy[PEER_BULK + 1];                  /* What peers_is_busy returns for each lane. */
    struct peer_traffic traffic;               /* What peers_traffic returns for every peer. */
    struct fake_frame frames[FAKE_FRAMES_MAX]; /* What all nodes have sent, oldest first. */
    size_t count;
    const struct peer_frame *arrived; /* The input of each turn. */
    /* Unless these are set, every link is up and accepts every frame. */
    struct peer_link_state (*link_state)(const struct peers *peers, uint64_t to);
    bool (*accepts)(const struct node *sender, struct fake_frame *frame);
};

struct fake_raft {
    struct raft_status status; /* Its last_index is taken from the fake log. */
    struct raft_config config;
    struct raft_entry entry; /* Every entry. If its index is 0, it gets the requested one. */
    struct raft_peer_status
        peers[RAFT_MEMBERS_MAX]; /* A real core reports these too. They never go silent. */
    size_t peer_count;
    bool transferring;
    uint64_t transfers, transferred_to;
};

struct fake_log {
    struct slice commands[FAKE_ENTRIES_MAX]; /* By index. */
    uint64_t last, trimmed;
    uint64_t (*append)(const struct node *leader); /* If set, chooses the index of each command. */
    bool full;
    uint64_t state_free_bytes; /* What the node has reported. */
    bool rejects_writes;       /* This and `bytes` apply to a real log. */
    uint64_t bytes;            /* 0 selects the real size. */
};

/* A commit is done as soon as the node checks, but reports latency_us, and page_us for each page. */
struct fake_state {
    struct state_mark mark;
    struct state_space space;
    size_t active, frozen;      /* The pages in the write buffer. */
    size_t entry_pages;         /* What each applied entry adds to them. */
    uint64_t committed, synced; /* Log indexes. */
    uint64_t page_us, latency_us;
    bool committing, full, staged, long_history, map_can_grow;
};

/* The test plays the snapshot's thread by setting `complete` or `failed`. */
struct snapshot {
    struct snapshot_place place;
    bool begun, stopped, complete, failed, ended;
};

struct fake_lines {
    char lines[FAKE_LINES][200]; /* Line N is at N % FAKE_LINES. */
    size_t count;
};

extern struct fake {
    struct fake_clock clock;
    struct fake_network network;
    struct fake_raft raft;
    struct fake_log log;
    struct fake_state state;
    int64_t disk_free_bytes, disk_size_bytes;

    struct snapshot snapshot; /* There is only one at a time. */
    size_t snapshots_begun;
    bool waited_for_snapshot; /* The node thread has waited for a snapshot's thread. */

    struct call_chain delivered; /* The calls that have returned to the API threads. */
    size_t allocated_calls;      /* Those of call_new that have not been freed. */
    bool backlog_is_full;        /* The API threads hold too many responses. */

    struct fake_lines logged;       /* The level and the message, such as "WARN the disk is slow". */
    struct fake_lines journal;      /* The reasons of the journal's records. */
    enum journal_kind journal_kind; /* If set, every record must be of this kind. */
    jmp_buf *on_exit;               /* If set, _exit jumps there with its status plus 1. */

    /* These override the modules that would otherwise decide. */
    bool session_is_late, access_is_not_ready;

    struct arena arena; /* Freed by fake_reset. */
} fake;

/* Restores the defaults. Call it at the start of each case. */
void fake_reset(void);
/* Returns the correct time of day. */
uint64_t fake_true_ms(void);

/* Prepares a node whose modules the test calls directly. The test owns the rows and the Raft core, if it adds them. */
void fake_node_open(struct node *node, uint64_t id);
void fake_node_close(struct node *node);
/* A cmocka fixture that resets the fake, and passes node 1 as the state. */
int fake_node_set_up(void **state);
int fake_node_tear_down(void **state);
/* Returns a real Raft core that has an empty log. */
struct raft *fake_node_new_core(const struct node *node, const struct raft_config *config);
/* Applies the next command of the fake log, as applying.c does. The results are in node->arena. */
void fake_node_apply(struct node *node, uint64_t term, struct command *command, struct apply *apply);
/* Adds the question of a renewal or a read, without the checks of requests_calls. */
void fake_node_add_question(struct node *node, struct call *call);
/* The steps of node_turn that concern questions, before and after it applies entries. */
void fake_node_send_questions(struct node *node);
void fake_node_serve_questions(struct node *node);

/* Starts a whole single-node cluster with real storage, and runs it until it is ready. */
struct node *fake_node_start(const char *directory, uint64_t election_ms);
/* Also frees the delivered calls. */
void fake_node_stop(struct node *node);
/* Submits a lease.create to the mailbox of a started node. */
const struct call *fake_node_create_lease(struct node *node, uint64_t ttl_ms);

const void *fake_decode(const struct fake_frame *frame);
size_t fake_count_frames(enum wire_kind kind);
/* Removes the frames of a kind that go to one node, or to any if `to` is 0. Returns the newest one, decoded, or NULL. */
const void *fake_take_frame(uint64_t to, enum wire_kind kind);
/* Delivers the finished calls, and removes all calls from fake.delivered. */
struct call_chain fake_take_responses(struct pending *pending);
/* A handler for damage_set_handler that ends the node like _exit. */
void fake_exit_on_damage(const char *text);

#endif
