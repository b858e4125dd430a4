/* What the files of the simulator's clients share: their connections, what they remember, what they ask for
 * next, and what they have succeeded with. */
#ifndef COORDD_TESTS_SIM_CLIENTS_CLIENTS_H
#define COORDD_TESTS_SIM_CLIENTS_CLIENTS_H

#include "tests/sim/sim.h"

/* --- connections.c: requests on their way to a node, and their answers back --- */

enum { PATIENCE_MS = 6000 /* for an answer, beyond what the request may wait */ };

/* One request at a time. A living client may have several connections. */
struct connection {
    unsigned who; /* whose it is (believers.h) */
    /* An answer is there; what it says is judged already. The call is freed behind it. */
    void (*told)(struct connection *connection, const struct call *call);
    /* No answer comes any more: it left, or its node died. `call` is still what was asked. */
    void (*lost)(struct connection *connection);
    void *owner;
    struct call *call; /* under way; NULL: none */
    struct sim_node *at;
    uint64_t number, sent_ms, give_up_ms, acked_before, term_before;
    uint64_t since; /* of a long poll, as it was asked for */
    bool answered;  /* the answer is on its way */
    bool follower;  /* when it was answered, the node did not lead */
    bool known;     /* the answer says what became of the request */
};

/* How a connection ends before the answer has come. */
enum parting {
    PARTING_CLOSED, /* the node's side sees it */
    PARTING_SILENT  /* the client, or the way to it, is gone: what is sent to it is lost */
};

struct sim_node *connection_node(void);              /* one that is up; NULL: there is none */
void connection_open(struct connection *connection); /* once; it lies where it is from then on */
/* At a node that is up; false: there is none, and the call is freed. */
bool connection_ask(struct connection *connection, struct call *call);
void connection_ask_at(struct connection *connection, struct sim_node *at, struct call *call);
void connection_part(struct connection *connection, enum parting how);
/* The same request once more. */
struct call *call_again(const struct call *call);
/* Adds a Coord-Attempt if the call has an idempotency key and may wait. */
void call_number_attempt(struct call *call);
/* Under an Idempotency-Key (empty: none) and a Coord-Fence (token 0: none). */
void call_guard(struct call *call, struct slice key, struct slice fence_lock, uint64_t fence_token);

uint64_t connections_next_ms(void);
void connections_step(void);
bool connections_idle(void);
bool outcome_is_good(enum outcome outcome);

/* --- streams.c --- */

struct reading;
struct listener { /* a client's end of a stream */
    unsigned who;
    void (*line)(struct listener *listener, struct slice line);
    void (*ended)(struct listener *listener); /* refused, over, or cut off */
    struct reading *reading;                  /* NULL: none is open */
    struct call *asked;                       /* as it was asked for */
    uint64_t sent_ms;
};
void listener_add(struct listener *listener);                     /* once */
bool listener_open(struct listener *listener, struct call *call); /* false: no node is up */
void listener_open_at(struct listener *listener, struct sim_node *at, struct call *call);
void listener_close(struct listener *listener);
const struct sim_node *listener_node(const struct listener *listener); /* at which its stream is open */
void streams_step(void);
uint64_t streams_next_ms(void);

/* --- holders.c --- */

void holders_open(void);
/* What its node is about to tell it. */
void holders_judge(const struct listener *listener, struct slice line);
void holders_step(void);
uint64_t holders_next_ms(void);

/* --- nesters.c --- */

void nesters_open(void);
void nesters_step(void);
uint64_t nesters_next_ms(void);

/* --- relays.c --- */

void relays_open(void);
void relays_step(void);
uint64_t relays_next_ms(void);

/* --- callers.c --- */

#define CALLERS_KEY "/kv/held"     /* Every token may always use this key. */
#define CALLERS_LOCK "/locks/held" /* Tokens may use this lock while the following policy names it. */
#define CALLERS_LOCK_POLICY "lockers"

/* Where the arguments of token.create or token.rotate have the digest of the new secret, a struct slice. */
void *callers_secret_place(const struct operation *operation, void *args);
void callers_open(void);
void callers_step(void);
uint64_t callers_next_ms(void);
bool callers_live(void);              /* access control comes on in this life, and stays so */
bool callers_admin(void);             /* nodes that start now know an admin token */
void callers_name(struct call *call); /* nobody in particular asks, unless the call says who */

/* --- readers.c --- */

void readers_open(void);
void readers_step(void);
uint64_t readers_next_ms(void);

/* --- processes.c --- */

unsigned new_name(void); /* of a client that is born now */

void processes_open(void);
void processes_step(void);
uint64_t processes_next_ms(void);

/* --- memory.c: what a client was told, by the names of fields --- */

enum { FACT_VALUES = 14, FACTS = 24 };

struct told_value {
    const struct field *field;
    uint64_t number;
    uint8_t size; /* of the text */
    char text[31];
};
struct fact { /* an object, a grant, a task ... as one answer told of it */
    const struct primitive *of;
    size_t count;
    struct told_value values[FACT_VALUES];
};
enum { LEASES_KEPT = 3 };
struct memory {
    uint64_t leases[LEASES_KEPT]; /* that the client renews; 0: none */
    struct fact facts[FACTS];
    size_t count; /* ever */
};
void memory_learn(struct memory *memory, const struct call *call);
/* One of that primitive if there is any; NULL: nothing is known. */
const struct fact *memory_any(const struct memory *memory, const struct primitive *primitive);
/* What would do for that field; NULL: nothing. */
const struct told_value *fact_value(const struct fact *fact, const struct field *field);
/* The same, of any fact of that primitive. */
const struct told_value *memory_value(const struct memory *memory, const struct primitive *primitive,
                                      const struct field *field);
/* A lock and its token, for a Coord-Fence; false: none is known. */
bool memory_fence(const struct memory *memory, struct slice *lock, uint64_t *token);

/* --- generator.c --- */

/* Any request that clients may make, but for streams; NULL: none came up that makes sense. */
struct call *generator_call(const struct memory *memory);
/* The next page, when the answer was one of several; NULL: it was not. */
struct call *generator_next_page(const struct call *answered);
/* In some seeds, replaces the random keys of an issuer.put with valid ones. */
void give_issuer_keys(struct call *call);
/* A request to that operation; NULL: no arguments came up that the table allows. */
struct call *generator_call_to(const struct memory *memory, const struct operation *operation);

/* --- trial.c --- */

/* Would it succeed, or wait? Tried on the state that the judge has. */
bool trial_succeeds(const struct operation *operation, const void *args);

/* --- coverage.c --- */

enum { COVERAGE_MAX = 4096 };
extern uint64_t coverage[COVERAGE_MAX]; /* how often clients succeeded with each option */
void coverage_note(const struct call *call);
/* Names what nobody ever succeeded with, but for the exceptions; true: no operation. */
bool coverage_complete(const uint64_t *counts);

#endif
