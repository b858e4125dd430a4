/* One remote procedure call (RPC) of the etcd API. Services implement methods against the first half of this
 * header, and transports (gRPC and the JSON gateway) drive RPCs through the second half.
 *
 * Invariants:
 * 1. No function that a service calls runs a callback of that service, and none frees the RPC. An RPC is
 *    freed from the event loop, immediately after its method's `close`.
 * 2. Once an RPC has finished or its client has gone, `close` is the only callback that still runs. Sending,
 *    submitting and finishing then have no effect, so a service need not check for that state.
 * 3. Everything runs on the API thread that accepted the connection. */
#ifndef COORDD_API_ETCD_RPC_H
#define COORDD_API_ETCD_RPC_H

#include "api/call/call.h"
#include "api/etcd/messages.h"
#include "api/etcd/rpc_status.h"

enum {
    RPC_REQUEST_MAX = 1536 * 1024 + 16 * 1024, /* one request in protobuf: 1.5 MiB plus overhead */
    RPC_BYTES = 4096,                          /* the least memory of an RPC */
    RPC_CONGESTED_BYTES = 64 * 1024,           /* unsent bytes at which an RPC is congested */
};

struct rpc;
struct rpc_call;

/* --- methods --- */

enum rpc_method_flag {
    RPC_CLIENT_STREAM = 1, /* The client sends any number of messages instead of exactly one. */
    RPC_SERVER_STREAM = 2, /* The service sends any number of messages instead of exactly one. */
    /* The method submits only vital calls (call_is_vital), so it is exempt from quotas and connection
     * limits. */
    RPC_VITAL = 4,
    /* The stream needs no credential and has no call, so it always counts as idle (rpc_supervise). */
    RPC_PUBLIC_STREAM = 8,
    RPC_PAGE = 16,     /* It serves a page of the gateway, and does not count as an RPC in the metrics. */
    RPC_CONTENDS = 32, /* It waits for other clients, which does not count as latency. */
};

struct rpc_method {
    const char *path; /* such as "/etcdserverpb.KV/Range"; NULL ends a table */
    const struct etcd_type *request, *response;
    unsigned flags;
    size_t state_size; /* the size of the zeroed memory that rpc_state returns */

    /* Handles one decoded request, which has already passed the client's quotas. With RPC_CLIENT_STREAM the
     * request is valid only during the callback, and otherwise until the RPC is freed. */
    void (*receive)(struct rpc *rpc, const void *request);
    /* The remaining callbacks are optional. */
    /* RPC_CLIENT_STREAM: the client will send no further requests, but it still reads responses. */
    void (*half_close)(struct rpc *rpc);
    void (*drained)(struct rpc *rpc); /* The RPC was congested and no longer is. */
    void (*timer)(struct rpc *rpc);   /* The time of rpc_set_timer has passed. */
    /* The RPC has finished, timed out or been cancelled, and its calls and streams have been cancelled.
     * Release the state here; rpc_submit_detached still works. It also runs if `receive` never did. */
    void (*close)(struct rpc *rpc);
};

/* Each service defines its table. A method of etcd that no table has fails with Unimplemented. */
extern const struct rpc_method etcd_kv_methods[], etcd_watch_methods[], etcd_lease_methods[],
    etcd_cluster_methods[], etcd_maintenance_methods[], etcd_auth_methods[], etcd_lock_methods[],
    etcd_election_methods[], etcd_snapshot_methods[], etcd_hash_methods[], etcd_health_methods[],
    etcd_login_methods[], etcd_user_methods[];

/* --- the service's side: state --- */

void *rpc_state(struct rpc *rpc);
/* This arena lives as long as the RPC, so a stream must not allocate from it for each message. */
struct arena *rpc_arena(struct rpc *rpc);
/* Gives access to dispatcher_view and dispatcher_now_ms. */
struct dispatcher *rpc_dispatcher(struct rpc *rpc);
/* Replaces the client's token for later calls. Authenticate uses this to check a password. */
void rpc_set_token(struct rpc *rpc, struct slice token);
/* Returns the number under which limits count the client's address. */
uint64_t rpc_address(const struct rpc *rpc);
const struct client_connection *rpc_connection(const struct rpc *rpc);
/* Returns the size of the client's credentials, which each call may copy. */
size_t rpc_credential_size(const struct rpc *rpc);
/* The client's gRPC library, according to its user agent. */
enum rpc_library { RPC_LIBRARY_OTHER, RPC_LIBRARY_CPP, RPC_LIBRARY_GO, RPC_LIBRARY_JAVA, RPC_LIBRARY_NODE };
enum rpc_library rpc_client_library(const struct rpc *rpc);
/* Returns how long the RPC's streams should stay on a node that has no leader. */
enum patience rpc_patience(const struct rpc *rpc);
/* Schedules the method's `timer`, and replaces an earlier time. A delay of UINT64_MAX cancels it. */
void rpc_set_timer(struct rpc *rpc, uint64_t delay_ms);
/* While an RPC is paused, further requests and the half-close wait in the transport. With RPC_VITAL, an
 * expiry barrier waits for those requests. */
void rpc_pause(struct rpc *rpc, bool paused);
/* Counts memory that the service keeps, such as joined pages, against the node's capacity until the RPC is
 * freed. If there is no capacity, this finishes the RPC with an error and returns false. */
bool rpc_reserve(struct rpc *rpc, size_t bytes);
/* Changes the size of such memory, whether or not there is capacity. */
void rpc_count_memory(struct rpc *rpc, size_t before, size_t after);
/* Returns true if the node can easily spare this much more, for something that only saves time. */
bool rpc_has_spare_memory(const struct rpc *rpc, size_t bytes);
/* Sets the one function, or NULL, that runs when the RPC is freed. It is for code that several methods share. */
void rpc_set_cleanup(struct rpc *rpc, void (*cleanup)(void *context), void *context);

/* --- the service's side: calls to the node --- */

/* Receives the node's response, or an error in its place, such as a timeout or an exceeded limit. In the
 * second case only `operation`, `outcome` and `detail` are set. The call is freed afterwards, and so is its
 * struct rpc_call. */
typedef void rpc_done(struct rpc *rpc, const struct call *call, void *context);

struct rpc_stream_handler {
    /* With OUTCOME_OK the node has accepted the stream, and only `operation`, `outcome`, `revision` and `compacted` are
     * set. Any other outcome ends the stream. */
    rpc_done *begin;
    /* Like stream_write in call.h. Unless `last` is true, call rpc_stream_written to get further chunks; if
     * the RPC is congested, wait for `drained` first. After `last` the struct rpc_call is freed. */
    void (*chunks)(struct rpc *rpc, struct chunk *const *chunks, size_t count, bool last, void *context);
    bool sends_immediately; /* `chunks` sends what it gets, so all but the last wait for rpc_has_room. */
};

/* Returns a call of this operation for the RPC's caller. Its `args` are allocated, and their top-level fields
 * have their defaults. A call can outlive the RPC, so COPY every slice and list into call->arena. Pass it to
 * one of the submit functions or to call_free. */
struct call *rpc_call_new(struct rpc *rpc, const struct operation *operation);

/* Submits a call and takes its ownership. An RPC may have any number of calls in flight. Arguments outside
 * the bounds of their fields end the call with OUTCOME_BAD_FIELD. `done` runs exactly once, unless the call
 * is cancelled or the RPC ends first. The result is never NULL. It is needed only for rpc_cancel and
 * rpc_outlive. */
struct rpc_call *rpc_submit(struct rpc *rpc, struct call *call, rpc_done *done, void *context);
/* Reads the caller's identity and rules (struct auth_me) from the local state. */
void rpc_identify(struct rpc *rpc, rpc_done *done);
/* Like rpc_submit for an OPERATION_STREAM. Set call->form first. */
struct rpc_call *rpc_submit_stream(struct rpc *rpc, struct call *call,
                                   const struct rpc_stream_handler *handler, void *context);
/* Submits a cleanup command with the server's authority, so NO PERMISSION IS CHECKED. It may only undo what
 * this RPC has done, must be safe to repeat, and must not wait. It is dropped if the node is shutting down. */
void rpc_submit_detached(struct rpc *rpc, struct call *call);
/* Keeps a call that does not wait from being cancelled when the RPC ends. Its `done` still runs, as the one
 * exception to invariant 2, and the method's `close` waits for it. */
void rpc_outlive(struct rpc_call *call);
/* Cancels a call or a stream that has not ended, also from its own `begin` or `chunks`. None of its callbacks
 * runs afterwards. A command may still take effect. */
void rpc_cancel(struct rpc_call *call);
/* Releases the chunks of the previous `chunks` callback, and returns their credit to the node. */
void rpc_stream_written(struct rpc_call *call);

/* --- the service's side: responses --- */

/* Returns the header for a response, with this node's IDs and term. */
struct etcd_header rpc_header(struct rpc *rpc, uint64_t revision);
/* Returns the revision for a response that needs no call. */
uint64_t rpc_revision(struct rpc *rpc);
/* Encodes a response of the method's type immediately, so the message may be on the stack. Without
 * RPC_SERVER_STREAM this also finishes the RPC successfully. */
void rpc_send(struct rpc *rpc, const void *response);
/* Sending on a stream always succeeds. A service that sends without a request stops while this is true, and
 * continues in `drained`. A congested RPC gets no requests, unless its method has RPC_VITAL. */
bool rpc_is_congested(const struct rpc *rpc);
/* Calls backup_report_sent for the backup that this RPC has requested. */
void rpc_report_backup_sent(const struct rpc *rpc, uint64_t size);
/* A response in JSON is up to about this many times as large as its chunks. */
enum { RPC_RESPONSE_FACTOR = 2 };
/* Returns true if the connection and the node have the memory for responses of this size on a stream. */
bool rpc_has_room(const struct rpc *rpc, size_t bytes);
/* Returns true if they do not. The method's `drained` or `timer` then runs when the service should try again. */
bool rpc_wait_for_room(struct rpc *rpc, size_t bytes);

/* A single response of any size can be sent in parts (struct etcd_part). Before the first part, call
 * rpc_expect_size with the exact size of the whole in protobuf; earlier calls may give a lower bound. If the
 * transport cannot carry that size, it finishes the RPC and returns false. The last part finishes the RPC. After an
 * error in between, the message stays incomplete, so no client can mistake it for a shorter one. */
bool rpc_expect_size(struct rpc *rpc, uint64_t size);
void rpc_send_part(struct rpc *rpc, const void *response, struct etcd_part part);
/* Returns true if a part of this size must wait for capacity. The method's `timer` then runs for the next try. */
bool rpc_wait_for_part(struct rpc *rpc, size_t bytes);
/* Returns true if the next part may be read while one of this size is being sent. Call it before sending. */
bool rpc_may_read_ahead(const struct rpc *rpc, size_t bytes);
/* Runs the method's `drained` as soon as little is unsent, which may already be the case. */
void rpc_await_drained(struct rpc *rpc);

/* Ends the RPC after the responses that were already sent. rpc_status.h has etcd's own errors, as in
 * rpc_finish(rpc, ETCD_KEY_NOT_FOUND). The message is copied. */
void rpc_finish(struct rpc *rpc, struct rpc_status status);
void rpc_fail(struct rpc *rpc, enum rpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns the status of a failed call, in the form that this client understands. */
struct rpc_status rpc_status_of_call(const struct rpc *rpc, const struct call *call, struct arena *arena);
/* Finishes the RPC with the status for a failed call (rpc_status_of). If an earlier command of the RPC may
 * have taken effect, it never uses an error that clients treat as "not sent". */
void rpc_fail_call(struct rpc *rpc, const struct call *call);
/* Returns true if the RPC has failed because its client lacks a valid credential or a permission. */
bool rpc_was_denied(const struct rpc *rpc);

/* --- the transport's side --- */

/* `context` is that of rpc_open. `send` and `finish` may call rpc_close, but no other function below. */
struct rpc_transport {
    /* Queues one response and returns its size. */
    size_t (*send)(void *context, const struct etcd_type *type, const void *message);
    /* The same for a part of a response. `owed` is the size of this and all later parts in protobuf. */
    size_t (*send_part)(void *context, const struct etcd_type *fields, const void *message,
                        struct etcd_part part, uint64_t owed);
    uint64_t response_max; /* in protobuf */
    /* Ends the response. It may run within any function below except rpc_close. */
    void (*finish)(void *context, struct rpc_status status);
    /* Returns the bytes that are queued but not yet written. */
    size_t (*unsent)(const void *context);
    /* rpc_wants_request was false and may now be true. This callback runs from the event loop, and it may
     * call the functions below. */
    void (*resume)(void *context);
    /* The client has too many connections. Close this one when its open RPCs have ended. */
    void (*close_connection)(void *context);
};

/* The metrics of one API thread, most of them by method. Any thread may read them. */
enum { RPC_METHODS_MAX = METRICS_METHODS };
struct rpc_counts {
    metric finished[RPC_METHODS_MAX][RPC_CODES];
    metric started[RPC_METHODS_MAX];
    metric by_duration[RPC_METHODS_MAX][DISK_BUCKETS], duration_us[RPC_METHODS_MAX];
    metric received_bytes, sent_bytes;
    metric failed_commands; /* those that the cluster did not commit in time, or could not accept */
};

/* The RPCs of one API thread. */
struct rpc_host;
struct rpc_host *rpc_host_new(struct dispatcher *dispatcher, struct rpc_counts *counts);
void rpc_host_free(struct rpc_host *host);
/* Runs deferred callbacks and timers, and frees closed RPCs. Call it in each pass, before
 * dispatcher_end_pass. */
void rpc_host_run(struct rpc_host *host);
/* Returns the CLOCK_BOOTTIME at which rpc_host_run must run next: 0 if it has work now, or UINT64_MAX. */
uint64_t rpc_host_deadline_ms(const struct rpc_host *host);
/* Returns true if the thread has so many open RPCs that a transport should reject further ones. */
bool rpc_host_is_full(const struct rpc_host *host);
/* Finishes all RPCs. Call it after dispatcher_drain. */
void rpc_host_drain(struct rpc_host *host);
/* Ends the RPCs of the connections whose client certificates have expired. */
void rpc_host_end_expired(struct rpc_host *host);

/* Returns the method with this gRPC path. If there is none, it returns NULL and sets `status` to
 * Unimplemented with advice. */
const struct rpc_method *rpc_method_find(struct slice path, struct rpc_status *status);
/* Returns the method that has this row in struct rpc_counts, or NULL after the last one. */
const struct rpc_method *rpc_method_at(size_t row);
/* Counts a request that a transport rejects without rpc_open. `method` may be NULL. */
void rpc_count(struct rpc_host *host, const struct rpc_method *method, enum rpc_code code);
/* Appends the sums of those counts over all threads to the /metrics page. */
void rpc_metrics_text(const struct rpc_counts *all, size_t count, struct buffer *out);

/* What the RPCs of one connection have in memory. The transport adds its own buffers. */
struct rpc_account {
    struct pool_share *share;
    size_t bytes, streams;
    size_t borrowed; /* small responses of streams that were queued without capacity */
};

/* The slices only need to live during rpc_open. */
struct rpc_options {
    const struct rpc_method *method;
    const struct rpc_transport *transport;
    void *context;
    /* The connection may belong to any protocol. Close its RPCs before closing it. */
    struct client_connection *connection;
    struct rpc_account *account; /* NULL if the connection has one RPC at a time */
    struct slice trace;          /* a W3C traceparent, or empty */
    struct slice token;          /* with or without "Bearer "; `data` is NULL if the client sent none */
    struct slice certificate;    /* the name in the client's verified certificate, or empty */
    uint64_t timeout_ms;         /* the client's deadline, from now; 0: none */
    bool require_leader;         /* The RPC fails with "no leader" while the cluster has none. */
    enum rpc_library library;
};

/* Never returns NULL, and runs no callback. */
struct rpc *rpc_open(struct rpc_host *host, const struct rpc_options *options);
/* A transport calls this after rpc_open if the request may arrive later. The RPC then ends if it stays unused
 * without a valid credential, above its client's quota, or while the node is short of streams. */
void rpc_supervise(struct rpc *rpc);
/* If this is false, keep further requests and the half-close until `resume`. It is true for a finished RPC,
 * which ignores them. */
bool rpc_wants_request(struct rpc *rpc);
/* The transport holds a request for reasons of its own, and gets a `resume` shortly. */
void rpc_postpone_request(struct rpc *rpc);
/* Delivers one request in protobuf. The bytes only need to live during the call. */
void rpc_receive_encoded(struct rpc *rpc, struct slice bytes);
/* Delivers one decoded request, which had `size` bytes as protobuf or somewhat more. It must be allocated
 * in rpc_arena, unless the method has RPC_CLIENT_STREAM. */
void rpc_receive(struct rpc *rpc, const void *request, size_t size);
/* Counts what decoding `size` bytes has added to the RPC's arena since `mark`, which can be a hundred times as much,
 * even if the decoding failed. Without capacity, it frees that memory, finishes the RPC and returns false. */
bool rpc_keep_decoded(struct rpc *rpc, struct arena mark, size_t size);
void rpc_half_close(struct rpc *rpc);
/* Reports that some of the queued bytes have been written. */
void rpc_written(struct rpc *rpc);
/* Call this exactly once: after `finish`, or when the client has gone. No callback of the transport runs
 * afterwards. A transport rejects a malformed request with rpc_finish or rpc_fail. */
void rpc_close(struct rpc *rpc);

#endif
