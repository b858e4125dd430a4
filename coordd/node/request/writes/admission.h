/* Admission control for the commands of this node's clients.
 *
 * A command in the log must be applied by every node, and renewals wait for the entries before them. Each node
 * therefore keeps only ADMISSION_WINDOW_US of estimated work in flight in each lane, and no more bytes than
 * its links carry. The other commands wait here, where they can still be rejected. The node's own commands do
 * not pass through this file. */
#ifndef COORDD_NODE_REQUEST_WRITES_ADMISSION_H
#define COORDD_NODE_REQUEST_WRITES_ADMISSION_H

#include "api/call/mailbox.h"
#include "coordd/node/request/writes/costs.h"
#include "coordd/node/request/fair_queue.h"

#ifndef ADMISSION_WINDOW_US /* The simulator defines a smaller value, so that its few clients fill it. */
#define ADMISSION_WINDOW_US 20000
#endif

enum { ADMISSION_WAIT_MS = 4000 }; /* A waiting command is rejected before its client would get a 504. */

/* Cheap commands with large requests have their own lane, so that they cannot delay small ones on a slow link. */
enum command_lane { LANE_LIGHT, LANE_BULKY, LANE_HEAVY, LANES };

/* The state of one command, from admission_request to admission_end. */
struct ticket {
    struct fair_item item;
    CHAIN_LINK(ticket) by_age;
    struct call *call;
    struct node *node;
    struct pool_waiter waiter;
    struct cost_class class;
    uint64_t requested_ms, admitted_ms;
    uint64_t charged_us; /* Its share of the lane's window; 0 until it is admitted. */
    size_t flight_bytes; /* What its lane had in flight when it was admitted, including itself. */
    enum command_lane lane;
    bool rejectable; /* It is in admission->rejectable. */
};

/* A struct of zeroes is idle. */
struct admission {
    struct admission_lane {
        struct fair_queue waiting;
        uint64_t in_flight_us;
        uint64_t rests_until_ms; /* It admits nothing before this time. */
        size_t in_flight_bytes;
        size_t waiting_bytes; /* Of the rejectable requests that are not `large`. */
    } lanes[LANES];
    struct pool_queue starved; /* The commands that wait for the memory for their responses. */
    size_t link_window_bytes;
    CHAIN(, ticket) rejectable; /* The waiting commands that may be rejected, oldest first. */
};

/* Limits the bytes that each lane has in flight, apart from one command. 0 means no limit. */
void admission_set_link(struct node *node, size_t window_bytes);
/* Returns true if the command may be proposed now. Otherwise it waits. */
bool admission_request(struct node *node, struct ticket *ticket, struct call *call);
bool admission_has_next(const struct node *node);
/* Returns a waiting command that may be proposed now, or NULL. */
struct ticket *admission_next(struct node *node);
/* Returns a waiting command that must be rejected, or NULL. It waits until admission_end is called. */
struct ticket *admission_excess(const struct node *node);
/* Ends the wait of any command and returns it, or returns NULL if none waits. */
struct ticket *admission_take_any(struct node *node);
/* Reports how long the entry of an admitted command took to apply. */
void admission_measured(struct node *node, const struct ticket *ticket, uint64_t took_us);
/* Call this when the command was applied or has failed. It does nothing for a ticket of zeroes. */
void admission_end(struct node *node, struct ticket *ticket);
uint64_t admission_next_ms(const struct node *node);
/* No command may be waiting. */
void admission_free(struct node *node);

#endif
