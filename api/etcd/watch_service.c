/* The Watch service: its requests, and the creation and end of watches. Clients match a `created` response to
 * their request by its order, so the watches of an RPC are created one at a time. */
#include "api/etcd/watch.h"

#include "api/etcd/kv.h"
#include "base/memory.h"
#include "base/resource.h"
#include "coord/watch/watch_keys.h"

/* IDs are not negative, and the keys of a map are not zero. */
static uint64_t map_key(int64_t id)
{
    return (uint64_t)id + 1;
}

static struct watch *find(const struct watch_rpc *state, int64_t id)
{
    return id < 0 ? NULL : map_get(&state->by_id, map_key(id));
}

static struct etcd_header current_header(const struct watch_rpc *state)
{
    return rpc_header(state->rpc, rpc_revision(state->rpc));
}

/* --- ending --- */

static void remove_watch(struct watch_rpc *state, struct watch *watch)
{
    watch_progress_removed(state, watch);
    watch_enqueue(watch, NULL);
    CHAIN_REMOVE(&state->all, watch, of_all);
    map_remove(&state->by_id, map_key(watch->id));
    if (watch->call) rpc_cancel(watch->call);
    watch_release_chunks(watch);
    free(watch);
}

static void send_canceled(struct watch_rpc *state, int64_t id, uint64_t compact_revision, struct slice reason)
{
    rpc_send(state->rpc, &(struct etcd_watch_response){.header = current_header(state),
                                                       .watch_id = id,
                                                       .canceled = true,
                                                       .compact_revision = (int64_t)compact_revision,
                                                       .cancel_reason = reason});
}

void watch_end_compacted(struct watch_rpc *state, struct watch *watch, uint64_t first, struct slice reason)
{
    send_canceled(state, watch->id, first, reason);
    remove_watch(state, watch);
}

/* As in etcd, an unknown ID gets no response. */
static void cancel(struct watch_rpc *state, int64_t id)
{
    struct watch *watch = find(state, id);
    if (!watch) return;
    remove_watch(state, watch);
    send_canceled(state, id, 0, (struct slice){0});
}

/* --- creating --- */

static void refuse(struct watch_rpc *state, struct slice reason)
{
    rpc_send(state->rpc, &(struct etcd_watch_response){.header = current_header(state),
                                                       .watch_id = WATCH_ID_NONE,
                                                       .created = true,
                                                       .canceled = true,
                                                       .cancel_reason = reason});
}

/* If a retry would fail too, only this watch is refused. Otherwise the RPC ends with Unavailable, so that a
 * client that was resuming its watches tries again. Clients recognize the first three reasons by their text.
 * After "invalid auth token", clientv3 retries without a pause, so only a client that has a token may get it. */
static void handle_failure(struct watch_rpc *state, const struct call *call)
{
    const struct outcome_facts *facts = outcome_facts(call->response.outcome);
    struct slice detail = call->response.detail.size ? call->response.detail : slice_text(facts->title);
    struct arena arena = {0};
    struct slice message = rpc_status_of_call(state->rpc, call, &arena).message;
    bool never_fits = call->response.outcome == OUTCOME_OVERLOADED &&
                      state->by_id.count >= resource_limit(RESOURCE_STREAMS);
    if (call->response.outcome == OUTCOME_FORBIDDEN)
        refuse(state,
               arena_printf(&arena, "rpc error: code = PermissionDenied desc = %.*s", SLICE_ARGS(message)));
    else if (call->response.outcome == OUTCOME_UNAUTHENTICATED && !state->has_token)
        refuse(state, SLICE("rpc error: code = InvalidArgument desc = etcdserver: user name is empty"));
    else if (call->response.outcome == OUTCOME_UNAUTHENTICATED)
        refuse(state, SLICE("rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"));
    else if (never_fits || facts->status < 500)
        refuse(state, detail);
    else
        rpc_fail(state->rpc, RPC_UNAVAILABLE, "the watch cannot be created now: %.*s", SLICE_ARGS(detail));
    arena_free(&arena);
}

/* jetcd and npm's etcd3 resume from the revision in this response, so it must precede the history that the
 * watch has yet to deliver. etcd reports its current revision, and such clients then lose those events.
 * etcd-cpp-apiv3 needs the current revision, though: it takes a lower one to mean that the watch starts in the future. */
static void send_created(struct watch_rpc *state, struct watch *watch, uint64_t current)
{
    bool precedes =
        watch->replaying && watch->complete < current && rpc_client_library(state->rpc) != RPC_LIBRARY_CPP;
    uint64_t revision = precedes ? watch->complete : current;
    if (!watch->id) {
        while (find(state, state->next_id)) state->next_id++;
        watch->id = state->next_id++;
    }
    rpc_send(state->rpc, &(struct etcd_watch_response){.header = rpc_header(state->rpc, revision),
                                                       .watch_id = watch->id,
                                                       .created = true});
}

static void add_watch(struct watch_rpc *state, struct watch *watch, uint64_t revision)
{
    if (!watch->replaying) watch->complete = revision;
    watch->replaying = watch->complete < revision;
    watch->sent_ms = dispatcher_now_ms(rpc_dispatcher(state->rpc));
    map_put(&state->by_id, map_key(watch->id), watch);
    CHAIN_APPEND(&state->all, watch, of_all);
    watch_progress_added(state, watch);
}

static void node_responded(struct rpc *rpc, const struct call *call, void *context)
{
    struct watch_rpc *state = rpc_state(rpc);
    struct watch *watch = context;
    state->creating = NULL;
    rpc_pause(rpc, false);
    if (call->response.outcome == OUTCOME_OK) {
        send_created(state, watch, call->response.revision);
        watch->compacted = call->response.compacted;
        add_watch(state, watch, call->response.revision);
        watch_deliver(state);
        return;
    }
    if (call->response.outcome == OUTCOME_REVISION_GONE) {
        const struct watch_refused *refused = call->response.result;
        send_created(state, watch, call->response.revision);
        send_canceled(state, watch->id, refused->oldest + 1, (struct slice){0});
    } else {
        handle_failure(state, call);
    }
    free(watch);
}

/* Returns why the request is invalid, or NULL. Clients know the last two texts from etcd. */
static const char *create_error(const struct watch_rpc *state,
                                const struct etcd_watch_create_request *request, struct slice key)
{
    if (request->start_revision < 0) return "start_revision must not be negative";
    if (request->watch_id < 0) return "watch_id must not be negative";
    if (request->range_end.size && !etcd_is_endless(request->range_end) &&
        slice_compare(key, request->range_end) >= 0)
        return "mvcc: watcher range is empty";
    if (request->watch_id && find(state, request->watch_id))
        return "mvcc: duplicate watch ID provided on the WatchStream";
    return NULL;
}

static void create(struct watch_rpc *state, const struct etcd_watch_create_request *request)
{
    static const struct rpc_stream_handler handler = {.begin = node_responded,
                                                      .chunks = watch_receive_chunks};
    struct slice key = request->key.size ? request->key : slice_of("", 1); /* the lowest key */
    const char *error = create_error(state, request, key);
    if (error) {
        refuse(state, slice_text(error));
        return;
    }
    struct call *call = watch_call_new(state->rpc, key, request->range_end);
    struct watch_keys_args *args = call->request.args;
    for (size_t i = 0; i < request->filters.count; i++) {
        args->no_puts |= request->filters.items[i] == ETCD_FILTER_NOPUT;
        args->no_deletes |= request->filters.items[i] == ETCD_FILTER_NODELETE;
    }
    state->has_token =
        call->request.caller->kind != CALLER_NOBODY && call->request.caller->kind != CALLER_CERTIFICATE;
    if (request->prev_kv) call->request.form = watch_form_with_prev;
    call->request.wants_compacted = request->prev_kv;
    call->request.since_given = request->start_revision > 0;
    call->request.since = call->request.since_given ? (uint64_t)request->start_revision - 1 : 0;
    struct watch *watch = memory_new(sizeof *watch);
    *watch = (struct watch){.id = request->watch_id,
                            .progress_notify = request->progress_notify,
                            .fragment = request->fragment,
                            .number = call->number,
                            .complete = call->request.since,
                            .replaying = call->request.since_given};
    state->creating = watch;
    rpc_pause(state->rpc, true);
    watch->call = rpc_submit_stream(state->rpc, call, &handler, watch);
}

struct call *watch_call_new(struct rpc *rpc, struct slice key, struct slice range_end)
{
    struct call *call = rpc_call_new(rpc, operation_by_code(WATCH_KEYS_CODE));
    struct etcd_keys keys = etcd_keys_of(&call->arena, key, range_end);
    *(struct watch_keys_args *)call->request.args =
        (struct watch_keys_args){.key = arena_copy(&call->arena, keys.key),
                                 .prefix = arena_copy(&call->arena, keys.prefix),
                                 .from = arena_copy(&call->arena, keys.from),
                                 .to = arena_copy(&call->arena, keys.to)};
    call->request.form = watch_form;
    call->request.patience = rpc_patience(rpc);
    return call;
}

/* --- the RPC --- */

static void receive(struct rpc *rpc, const void *message)
{
    const struct etcd_watch_request *request = message;
    struct watch_rpc *state = rpc_state(rpc);
    if (!state->rpc) {
        state->rpc = rpc;
    }
    if (request->create) create(state, request->create);
    if (request->cancel) cancel(state, request->cancel->watch_id);
    if (request->progress) watch_progress_request(state);
    watch_deliver(state);
}

static void resume(struct rpc *rpc)
{
    watch_deliver(rpc_state(rpc));
}

static void close_rpc(struct rpc *rpc)
{
    struct watch_rpc *state = rpc_state(rpc);
    CHAIN_EACH (watch, &state->all, of_all) {
        watch_release_chunks(watch);
        free(watch);
    }
    free(state->creating);
    map_free(&state->by_id);
}

const struct rpc_method etcd_watch_methods[] = {
    {.path = "/etcdserverpb.Watch/Watch",
     .request = &etcd_watch_request_type,
     .response = &etcd_watch_response_type,
     .flags = RPC_CLIENT_STREAM | RPC_SERVER_STREAM,
     .state_size = sizeof(struct watch_rpc),
     .receive = receive,
     .drained = resume,
     .timer = resume,
     .close = close_rpc},
    {0},
};
