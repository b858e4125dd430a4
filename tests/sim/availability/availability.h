/* The availability checker, which README.md describes. This header is what its files share. */
#ifndef COORDD_TESTS_SIM_AVAILABILITY_H
#define COORDD_TESTS_SIM_AVAILABILITY_H

#include "tests/sim/clients/script.h"

enum {
    VOTERS_MAX = 5,
    RETRY_AFTER_MS = 1000,
    SILENCE_MS = 15000 /* A client gives up a stream that has delivered nothing for this long. */
};

/* --- availability.c --- */

/* Runs the script of `sim --availability`. */
void availability_run(void);
/* Starts world.node_count nodes, without faults. */
void availability_start_cluster(bool writes_much, bool needs_data);
/* Lets the nodes and the clients run. */
void availability_run_for(uint64_t duration_ms);

/* --- link_stories.c --- */

/* Runs the script of `sim --links`. */
void link_stories_run(void);

/* --- scenarios.c --- */

struct scenario {
    const char *name;
    void (*afflict)(struct sim_node *victim);
    bool hits_all;          /* Every node is a victim, instead of a minority. */
    bool recovers;          /* The victims must catch up while the fault lasts. */
    bool trims;             /* All disks are small, so the history may shrink. */
    bool lacks_task_room;   /* The disks are too full for new tasks, so no program uses a queue. */
    bool fills;             /* All disks become full, so writes may fail until a client deletes data. */
    bool needs_data;        /* The cluster starts with a few megabytes. */
    bool changes;           /* `afflict` is repeated every few seconds. */
    bool writes_everywhere; /* Each node gets a large value now and then. */
    size_t
        load; /* Clients write this many bytes per millisecond, which the links of a quorum carry easily. */
    size_t bulk_count; /* This many clients saturate the links. No election may happen. */
    uint64_t bulk_ms;  /* One of their values occupies a link for this long. */
};

extern const struct scenario scenarios[];
extern const size_t scenario_count;
/* Returns the first rate of the links in the scenarios with bulk writes. */
uint64_t scenarios_bulk_rate(void);
/* Returns the longest round trip that a fault has set. */
uint64_t scenarios_round_trip_ms(void);
/* Limits all links of that node, or of all nodes if it is NULL. A rate of 0 is unlimited. */
void scenarios_throttle(const struct sim_node *victim, uint64_t rate, uint64_t delay_ms);
/* Returns a number from `least` on. Each of its doublings is equally likely. */
uint64_t draw_wide(uint64_t least, unsigned doublings);
/* Ends every fault. */
void scenarios_heal(void);

/* --- programs.c --- */

struct tally {
    uint64_t written_bytes; /* The size of the large values that were stored. */
    uint64_t longest_renewal_ms, longest_small_write_ms;
    unsigned rejections; /* Responses with `overloaded`. */
    unsigned unknown_outcomes, full_errors;
};

void programs_open(void);
/* Adds long polls, and workers, candidates and lock waiters that compete with each other. */
void programs_add_waiters(bool with_tasks);
/* The writers use all nodes if `spreads` is set, and otherwise one follower. */
void programs_add_load(size_t bytes_per_ms, bool spreads);
void programs_add_writers_everywhere(void);
/* No request is overdue during that time. Renewals keep their deadlines. */
void programs_excuse_delays(uint64_t duration_ms);
/* From now on, each new attempt at these nodes must succeed promptly. Bit N stands for node N. */
void programs_demand_full_service(unsigned healthy);
void programs_add_bulk_writers(size_t count, size_t value_bytes);
/* While this is set, a write may fail with `storage_full`. */
void programs_accept_full(bool accept);
/* Returns what has happened since the last call. */
struct tally programs_take_tally(void);
/* Takes the tally, and fails if it has a rejection. */
void programs_check_none_rejected(void);
/* Fails if an outcome was unknown, or if the writers have stored much less than one link could carry. */
void programs_check_bulk_writes(struct tally taken, uint64_t link_bytes);
/* Returns when the next step is due. */
uint64_t programs_step(void);
/* Returns a put of a value that does not compress. */
struct call *large_put(size_t value_bytes);

/* --- subscribers.c --- */

void subscribers_open(void);
/* Reports an acknowledged write below the prefix `app/`, which every subscriber must receive. */
void subscribers_expect(uint64_t revision);
/* Returns when the next step is due. */
uint64_t subscribers_step(void);

static inline size_t minority(void)
{
    return world.node_count / 2;
}

static inline struct sim_node *next_node(const struct sim_node *sim)
{
    return &nodes[1 + sim->number % world.node_count];
}

#endif
