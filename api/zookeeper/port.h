/* The types and functions that the files of the running port share. */
#ifndef COORDD_API_ZOOKEEPER_PORT_H
#define COORDD_API_ZOOKEEPER_PORT_H

#include "api/server/front_end.h"
#include "api/zookeeper/counts.h"
#include "api/zookeeper/intake.h"
#include "api/zookeeper/keepalive.h"
#include "api/zookeeper/order.h"
#include "api/zookeeper/roster.h"
#include "api/zookeeper/zookeeper_front_end.h"

enum { ZK_RETRY_MS = 50 };

struct zk_port {
    struct zookeeper_options options;
    enum stream_form form;
    uint64_t started_ms;
    struct zk_roster roster;
    struct zk_counts counts[]; /* of each thread */
};

struct zk_thread {
    struct loop *loop;
    struct zk_port *port;
    struct zk_counts *counts;
    struct zk_orders orders;
    struct client_connection own; /* for the calls that belong to no client's connection */
    struct exchange feed;
    struct zk_fifo messages; /* from the feed's current write */
    CHAIN(, zk_client) clients, ready;
    CHAIN(, zk_client) starved; /* Their next request waits for memory... */
    struct zk_client *favored;  /* ...and this one may exceed the budget for one run. */
    struct map sessions;        /* the newest connection of each session */
    struct heap timers;
    uint64_t next_report_ms;
};
extern __thread struct zk_thread zk_thread;

struct zk_identity {
    struct buffer ids;           /* struct znode_id, whose `id` is allocated */
    struct buffer authorization; /* "Bearer TOKEN", or empty */
    bool verified;               /* It has proved an identity that the operator knows. */
    bool is_admin;
    bool reads_all; /* The policies allow every read. Otherwise `rules` has those that they allow. */
    struct buffer rules;
    struct exchange lookup; /* of those rights */
    struct zk_sasl *sasl;   /* an authentication in progress */
};

enum zk_phase {
    ZK_AWAITING_CONNECT,
    ZK_ANSWERING_WORD,
    ZK_CONNECTING,
    ZK_CONNECTED,
    ZK_ENDED /* The connection closes when its output has been written. */
};

struct zk_client {
    struct connection connection;
    enum zk_phase phase;
    struct zk_framer framer;
    struct zk_intake intake;
    struct zk_roster_entry entry;
    struct zk_order order;
    struct zk_keepalive keepalive;
    struct zk_identity identity;
    const struct zk_word *word;
    struct zk_connect_request connect;
    uint64_t session, number; /* The state machine numbers the connections of a session. */
    struct exchange work, renewal;
    size_t singles; /* This many requests run one at a time, to find the one that made their run fail. */
    uint64_t opened_ms;
    uint64_t retry_ms;   /* No work is submitted before this time. */
    uint64_t stalled_ms; /* since when its work has been rejected, or 0 */
    bool closes;         /* The run in flight closes the session. */
    bool last_reply;     /* Its output ends with a reply after which the client gives up its session. */
    bool paused, is_ready, is_starved;
    size_t counted_bytes; /* in the pool */
    struct pool_reader reader;
    struct timer timer;
    CHAIN_LINK(zk_client) link, ready_link, starved_link;
};

static inline uint64_t zk_now_ms(void)
{
    return loop_now_ms(zk_thread.loop);
}

/* Returns how much data a client can write to a znode through this node. */
size_t zk_data_max(void);

/* --- client.c --- */

void zk_client_open(struct zk_client *client);
void zk_client_input(struct zk_client *client, struct slice bytes);
bool zk_client_output(struct zk_client *client, struct buffer *out, size_t limit);
/* Makes zk_client_advance run at the end of the pass. */
void zk_client_wake(struct zk_client *client);
void zk_client_advance(struct zk_client *client);
/* Disconnects the client, but leaves its session. Any callback may call this. */
void zk_client_end(struct zk_client *client, enum zk_ending ending);
void zk_client_free(struct zk_client *client);
/* Logs the reason for a rejection, at a limited rate. */
void zk_client_report(const struct zk_client *client, struct slice why);

/* --- flow.c --- */

/* Counts the connection's memory, pauses or resumes its input, and disconnects it if it is too far behind. */
void zk_flow_update(struct zk_client *client);
/* The same after input, which disconnects the client if it has exceeded the node's last reserve. */
void zk_flow_count_input(struct zk_client *client);
bool zk_flow_is_backed_up(const struct zk_client *client);
/* Returns how many requests the next run may have. After 0, the client is woken when it is its turn. */
size_t zk_flow_admit_run(struct zk_client *client);
/* Gives the next starved client its turn, and returns false if there is none or the previous turn has not ended. */
bool zk_flow_next_turn(void);
void zk_flow_close(struct zk_client *client);

/* --- calls.c --- */

/* Returns a call with a copy of the arguments, or with the defaults if `args` is NULL. */
struct call *zk_call_new(const struct operation *operation, const void *args);
struct request_info zk_call_info(const struct zk_client *client);
/* These submit a call for a client, or for the node itself with all permissions. If the call is rejected, the
 * protocol's send_error runs before they return. */
void zk_call_submit(struct exchange *exchange, struct client_connection *connection,
                    const struct protocol *protocol, struct call *call, const struct request_info *info);
void zk_call_submit_own(struct exchange *exchange, const struct protocol *protocol, struct call *call);
/* The encode_response of a call whose response is small. */
size_t zk_call_no_encoding(struct exchange *exchange, const struct call *call);
/* For send_response: closes the exchange after a success, and passes an error to send_error. */
bool zk_call_succeeded(struct exchange *exchange, const struct call *call);
/* Returns true if the failed call can be repeated. Otherwise it disconnects the client. */
bool zk_call_may_repeat(struct zk_client *client, bool writes, const struct problem *problem);
void zk_call_report(const struct zk_client *client, const struct problem *problem);
/* Notes that the client's work cannot proceed, and disconnects it once that has lasted for its timeout. */
void zk_call_stall(struct zk_client *client);
/* The same, and also delays the next attempt. */
void zk_call_postpone(struct zk_client *client);
/* Counts an attempt as a wrong credential of the client's address. Returns true if the attempt must wait. */
bool zk_call_exceeds_attempts(struct zk_client *client);

/* --- session.c --- */

void zk_session_connect(struct zk_client *client);
void zk_session_renew(struct zk_client *client);
/* Ends the session's connection on this thread if its number is below `number`. */
void zk_session_supersede(uint64_t session, uint64_t number);
void zk_session_leave(struct zk_client *client);

/* --- run.c --- */

void zk_run_next(struct zk_client *client);
void zk_run_cancel(struct zk_client *client);
/* Finishes the run with a reply to its first request that does not come from the state machine. */
void zk_run_answer(struct zk_client *client, enum zk_error error);
void zk_run_replied(struct zk_order *order, const struct zk_request *request);

/* --- feed.c --- */

enum stream_form zk_feed_add_form(void);
/* Opens the feed if necessary, and returns true if it is live. */
bool zk_feed_ensure(void);
/* Passes on as many of the feed's messages as one pass may. */
void zk_feed_proceed(void);

/* --- identity.c --- */

void zk_identity_open(struct zk_client *client);
void zk_identity_free(struct zk_identity *identity);
struct list zk_identity_ids(const struct zk_identity *identity);
/* Returns the name of its first SASL login, or an empty string. */
struct slice zk_identity_sasl_name(const struct zk_identity *identity);
/* Whether the operator requires an authentication that the connection lacks. */
bool zk_identity_is_missing(const struct zk_identity *identity);
/* Whether the operator requires authentication or has turned on access control. */
bool zk_port_is_secured(void);
/* Whether the port has an access gap (coord/gap/README.md). A session opens before its client authenticates, so the
 * port closes the gap itself, by acting as it does with --zookeeper-require-auth. */
bool zk_port_is_closed(void);
/* Serves a run of the kind ZK_RUN_AUTHENTICATION. */
void zk_identity_authenticate(struct zk_client *client);

/* --- rights.c --- */

/* Suspends the connection's order until zk_rights_look_up has succeeded. */
void zk_rights_forget(struct zk_client *client);
void zk_rights_look_up(struct zk_client *client);
bool zk_rights_allow(struct zk_order *order, const struct zk_change *change);

/* --- words.c --- */

/* Returns false if the bytes are not four letters. */
bool zk_word_begin(struct zk_client *client, struct slice letters);

#endif
