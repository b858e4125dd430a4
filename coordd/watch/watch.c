/* Streams from their opening to their end: credit, signs of life, last events. */
#include "coordd/watch/watch_outline.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/primitive/kv/kv_last_change.h"
#include "coord/primitive/kv/kv_revision.h"
#include "coordd/watch/discovery.h"
#include "coordd/watch/poll_filter.h"

#include <stdio.h>

enum { SLOT_MS = WATCH_HEARTBEAT_MS / WATCH_SLOTS, ROUNDS_PER_TURN = 16 };

struct watches *watches_new(struct pending *pending, const struct lease_clock *leases)
{
    struct watches *watches = memory_new(sizeof *watches);
    watches->pending = pending;
    watches->leases = leases;
    watches->discovery = discovery_new();
    return watches;
}

static void free_watcher(struct watches *watches, struct watcher *watcher)
{
    hold_let_go(watches, watcher);
    if (watcher->subscriptions) discovery_close(watches, watcher);
    watch_memory_done(watches, watcher);
    outline_release(watches, watcher->outline);
    CHAIN_REMOVE(&watches->states[watcher->state], watcher, of_state);
    CHAIN_REMOVE(&watcher->topic->watchers, watcher, of_topic);
    CHAIN_REMOVE(&watches->slots[watcher->number % WATCH_SLOTS], watcher, of_slot);
    watches->state_counts[watcher->state]--;
    watches->patience_counts[watcher->patience]--;
    map_remove(&watches->watchers, watcher->number);
    struct reader *reader = watcher->topic->reader;
    topics_drop(&watches->topics, watcher->topic);
    reader_drop(watches, reader);
    if (watcher->initial) initial_free(watcher->initial);
    free(watcher);
}

void watches_free(struct watches *watches)
{
    CHECK(watches->waiters.count == 0);
    for (size_t i = 0; i < WATCHER_STATES; i++)
        CHAIN_EACH (watcher, &watches->states[i], of_state) free_watcher(watches, watcher);
    CHAIN_EACH (parcel, &watches->batches, link) stream_batch_free(parcel);
    holds_end_lingering(watches, UINT64_MAX);
    heap_free(&watches->lingering);
    for (struct held *held = watches_ended(watches), *next; held; held = next) {
        next = held->next;
        held_free(held);
    }
    shared_free(watches);
    discovery_free(watches->discovery);
    topics_free(&watches->topics);
    map_free(&watches->outlines);
    map_free(&watches->readers);
    map_free(&watches->watchers);
    map_free(&watches->waiters);
    heap_free(&watches->deadlines);
    heap_free(&watches->revisions);
    arena_free(&watches->arena);
    free(watches);
}

void watches_see(struct watches *watches, const struct watches_view *view)
{
    watches->view = *view;
    polls_reached(watches);
    holds_begin(watches);
}

/* --- watchers --- */

void watcher_enter(struct watches *watches, struct watcher *watcher, enum watcher_state state)
{
    CHAIN_REMOVE(&watches->states[watcher->state], watcher, of_state);
    watches->state_counts[watcher->state]--;
    watcher->state = state;
    watches->state_counts[state]++;
    CHAIN_APPEND(&watches->states[state], watcher, of_state);
}

bool watcher_has_room(const struct watcher *watcher)
{
    if (watcher->unsent < WATCH_NARROW_WINDOW) return true;
    return watcher->unsent < WATCH_WINDOW && chunk_bytes_alive() < chunk_bytes_budget();
}

void watcher_resume(struct watches *watches, struct watcher *watcher)
{
    enum watcher_state behind = watcher->place.revision ? WATCHER_IN_PARTS : WATCHER_WAITING;
    if (watcher->subscriptions) behind = WATCHER_DISCOVERING;
    watcher_enter(watches, watcher, watcher->initial ? WATCHER_INITIAL : behind);
}

void watcher_end(struct watches *watches, struct watcher *watcher, struct chunk *last)
{
    send_chunk(watches, watcher, last, true);
    free_watcher(watches, watcher);
}

struct chunk *watch_control(const char *type, uint64_t revision, bool resumable, const char *detail,
                            enum stream_form form)
{
    struct buffer text = {0};
    stream_control(type, revision, resumable, slice_text(detail), form, &text);
    struct chunk *chunk = chunk_take(&text);
    return chunk;
}

void watcher_reset(struct watches *watches, struct watcher *watcher, uint64_t floor)
{
    if (watcher->keys) floor = kv_oldest_revision(watches->view.rows);
    struct chunk *chunk = watch_control("reset", floor, false,
                                        "events that this watch had not received were trimmed from the "
                                        "history; start a new watch with initial=true",
                                        watcher->form);
    watches->resets++;
    watcher_end(watches, watcher, chunk);
    chunk_release(chunk);
}

void watcher_send_bookmark(struct watches *watches, struct watcher *watcher, uint64_t revision)
{
    struct chunk **place = &watches->bookmarks[watcher->form];
    watcher->resume_revision = revision;
    if (watcher->keys) revision = kv_revision(watches->view.rows, revision);
    if (*place && watches->bookmarked[watcher->form] != revision) {
        chunk_release(*place);
        *place = NULL;
    }
    if (!*place) *place = watch_control("bookmark", revision, true, "", watcher->form);
    watches->bookmarked[watcher->form] = revision;
    send_chunk(watches, watcher, *place, false);
}

/* Sends a bookmark for `revision`, unless the client already knows that revision or is not reading. */
static void watcher_bookmark(struct watches *watches, struct watcher *watcher, uint64_t revision)
{
    if (watcher->resume_revision < revision && watcher->unsent < WATCH_NARROW_WINDOW)
        watcher_send_bookmark(watches, watcher, revision);
}

static void send_progress(struct watches *watches, struct watcher *watcher)
{
    uint64_t revision = kv_revision(watches->view.rows, watches->view.applied);
    struct chunk *chunk = watch_control("progress", revision, true, "", watcher->form);
    watcher->wants_progress = false;
    send_chunk(watches, watcher, chunk, false);
    chunk_release(chunk);
}

void watcher_caught_up(struct watches *watches, struct watcher *watcher)
{
    watcher_enter(watches, watcher, WATCHER_LIVE);
    if (watcher->wants_progress)
        send_progress(watches, watcher);
    else
        watcher_bookmark(watches, watcher, watches->view.applied);
}

void watches_end_streams(struct watches *watches, enum patience patience, const char *cause)
{
    if (!watches->patience_counts[patience]) return;
    char why[256];
    snprintf(why, sizeof why, "%s; resume on another node, with since set to your last revision", cause);
    struct chunk *ends[STREAM_FORMS] = {0};
    for (size_t i = 0; i < WATCHER_STATES; i++)
        CHAIN_EACH (watcher, &watches->states[i], of_state) {
            if (watcher->patience != patience || watcher->held) continue;
            const char *text = watcher->keys ? cause : why; /* etcd's requests have no `since`. */
            struct chunk **end = &ends[watcher->form];
            if (!*end) *end = watch_control("end", watches->view.applied, false, text, watcher->form);
            watcher_end(watches, watcher, *end);
        }
    for (size_t i = 0; i < STREAM_FORMS; i++)
        if (ends[i]) chunk_release(ends[i]);
}

/* --- opening --- */

static void refuse(struct watches *watches, struct call *call, enum outcome outcome,
                   const struct watch_refused *facts, struct slice detail)
{
    bool shaped = facts && call->work.operation->refusal == &watch_refused_record;
    struct answer answer = {.outcome = outcome, .detail = detail};
    if (shaped) answer.shape = &watch_refused_record, answer.data = facts;
    pending_reply(watches->pending, call, &answer, watches->view.applied);
}

struct watcher *watcher_new(struct watches *watches, struct call *call, const struct watch_request *request)
{
    struct watcher *watcher = memory_new(sizeof *watcher);
    watcher->stream = call->stream;
    watcher->home = call->home;
    watcher->number = call->number;
    watcher->form = call->request.form;
    watcher->keys = request->keys;
    watcher->feed = request->feed;
    watcher->seen = call->work.since_given ? call->work.since : watches->view.applied;
    watcher->patience = call->request.patience;
    watches->patience_counts[watcher->patience]++;
    struct reader *reader = reader_of(watches, call->work.caller);
    reader->watchers++;
    watcher->topic = topics_hold(&watches->topics, &request->scopes[0], request->types, reader);
    CHAIN_APPEND(&watcher->topic->watchers, watcher, of_topic);
    if (!watches->watchers.count)
        watches->slot_ms = watches->view.now_ms + SLOT_MS; /* nobody wanted the slots until now */
    CHAIN_APPEND(&watches->slots[watcher->number % WATCH_SLOTS], watcher, of_slot);
    map_put(&watches->watchers, watcher->number, watcher);
    watches->state_counts[WATCHER_LIVE]++; /* as zeroed; it leaves at once when it has to catch up */
    CHAIN_APPEND(&watches->states[WATCHER_LIVE], watcher, of_state);
    return watcher;
}

static void send_reset(struct watches *watches, struct watcher *watcher)
{
    struct chunk *chunk = watch_control("reset", watches->view.applied, false,
                                        "the events after your last event are no longer available; discard "
                                        "your copy of the state and load it again; this stream continues",
                                        watcher->form);
    send_chunk(watches, watcher, chunk, false);
    chunk_release(chunk);
}

/* Cut off before the first bookmark, a browser would come back as if for the first time, and its page would
 * never hear what is gone of that which it was shown. */
static void send_nothing_yet(struct watches *watches, struct watcher *watcher)
{
    const char *message = stream_encoders[watcher->form].resume_from_zero;
    if (!message) return;
    struct chunk *chunk = chunk_new(slice_text(message));
    send_chunk(watches, watcher, chunk, false);
    chunk_release(chunk);
}

static void add(struct watches *watches, struct call *call, const struct watch_request *request, bool anew)
{
    if (request->initial && !call->work.since_given && initial_is_suspended(watches, &request->scopes[0])) {
        pending_refuse(watches->pending, call, OUTCOME_OPERATION_SUSPENDED,
                       "initial=true needs a read that is suspended on this node");
        return;
    }
    struct watcher *watcher = watcher_new(watches, call, request);
    pending_reply(watches->pending, call, &(struct answer){.outcome = OUTCOME_OK}, watcher->seen);
    if (anew) send_reset(watches, watcher);
    if (request->initial && !call->work.since_given) {
        if (call->request.event_source) send_nothing_yet(watches, watcher);
        watcher->initial = initial_new(&request->scopes[0], watches->view.applied);
        watcher_enter(watches, watcher, WATCHER_INITIAL);
        return;
    }
    if (watcher->seen < watches->view.applied) watcher_enter(watches, watcher, WATCHER_WAITING);
    watcher_send_bookmark(watches, watcher, watcher->seen); /* so that the answer begins at once */
}

void watches_open_anew(struct watches *watches, struct call *call)
{
    struct watch_request request = {0};
    call->work.operation->watch(&call->arena, call->work.args, &request);
    call->work.since_given = false;
    if (request.selections.count)
        discovery_open(watches, call, &request);
    else
        add(watches, call, &request, true);
}

/* Opens a stream of watch.keys. Its response has the applied revision, and it starts without a bookmark. */
static void open_keys(struct watches *watches, struct call *call, const struct watch_request *request)
{
    struct rows *rows = watches->view.rows;
    const struct watch_scope *scope = &request->scopes[0];
    uint64_t floor = events_floor(rows), applied = watches->view.applied;
    if (call->work.since_given && !watch_keys_can_start(rows, scope->path, scope->prefix, call->work.since)) {
        uint64_t oldest = watch_keys_oldest(rows);
        if (events_lost(rows, call->work.since))
            oldest = larger(oldest, history_floor_for(rows, call->work.since));
        refuse(watches, call, OUTCOME_REVISION_GONE, &(struct watch_refused){oldest, applied},
               (struct slice){0});
        return;
    }
    struct watcher *watcher = watcher_new(watches, call, request);
    pending_reply(watches->pending, call, &(struct answer){.outcome = OUTCOME_OK}, applied);
    if (watcher->seen < floor && !kv_change_is_kept(rows, watcher->seen + 1)) watcher->seen = floor;
    if (watcher->seen < applied) watcher_enter(watches, watcher, WATCHER_WAITING);
}

/* Of one that is over, or was made for a single grant, no event will ever tell. */
static bool is_untold_lease(struct watches *watches, struct call *call, const struct watch_scope *scope)
{
    static const char detail[] =
        "this lease was created implicitly and has no events; watch the object that it was created for, or "
        "wait for its end with GET /v1/leases/ID?since=REVISION&wait=10m";
    const struct watches_view *view = &watches->view;
    struct slice parent = SLICE("/leases/");
    struct lease_row row;
    struct apply apply;
    if (scope->prefix || !slice_starts_with(scope->path, parent)) return false;
    uint64_t lease = lease_from_text(slice_skip(scope->path, parent.size));
    apply_begin(&apply, view->rows, &call->arena, view->applied, view->term, view->time_ms);
    bool there = lease_get(&apply, lease, &row);
    bool may_come = call->work.since_given || lease >> LEASE_ENTRY_BITS > view->applied;
    if (there ? row.kind == LEASE_NAMED : may_come) return false;
    refuse(watches, call, there ? OUTCOME_SENSELESS : lease_missing(&apply, lease), NULL,
           there ? slice_text(detail) : (struct slice){0});
    return true;
}

static void refuse_gone(struct watches *watches, struct call *call)
{
    struct rows *rows = watches->view.rows;
    struct watch_refused refused = {history_floor_for(rows, call->work.since), watches->view.applied};
    const char *detail = events_lost(rows, call->work.since)
                             ? "this revision is from an earlier cluster; start a new watch with initial=true"
                             : "the events after this revision were trimmed from the history; start a new "
                               "watch with initial=true";
    refuse(watches, call, OUTCOME_REVISION_GONE, &refused, slice_text(detail));
}

void watches_open(struct watches *watches, struct call *call)
{
    struct watch_request request = {0};
    call->work.operation->watch(&call->arena, call->work.args, &request);
    bool gone = call->work.since_given && request.scope_count &&
                !history_is_complete(watches->view.rows, request.scopes[0].path, request.scopes[0].prefix,
                                     call->work.since),
         cut = call->work.since_given && !call->work.since && request.initial; /* see send_nothing_yet */
    if (request.refusal.size) {
        refuse(watches, call, OUTCOME_SENSELESS, NULL, request.refusal);
    } else if (request.keys) {
        open_keys(watches, call, &request);
    } else if (is_untold_lease(watches, call, &request.scopes[0])) {
        return;
    } else if (call->work.since_given && call->work.since > watches->view.applied) {
        polls_ahead(watches, call);
    } else if (request.selections.count) {
        discovery_open(watches, call, &request);
    } else if (call->request.event_source && (gone || cut)) {
        watches_open_anew(watches, call);
    } else if (gone) {
        refuse_gone(watches, call);
    } else {
        CHECK(request.scope_count == 1 && request.scopes[0].path.size <= EVENT_PATH_MAX);
        add(watches, call, &request, false);
    }
}

/* --- from the api --- */

void watches_gone(struct watches *watches, uint64_t number)
{
    struct watcher *watcher = map_get(&watches->watchers, number);
    if (watcher && watcher->held) hold_dropped(watches, watcher);
    if (watcher)
        watcher_end(watches, watcher, NULL);
    else
        polls_gone(watches, number);
}

void watches_credit(struct watches *watches, uint64_t number, uint64_t bytes)
{
    struct watcher *watcher = map_get(&watches->watchers, number);
    if (!watcher) return;
    CHECK(bytes <= watcher->unsent);
    watcher->unsent -= bytes;
    if (watcher->state != WATCHER_BLOCKED || watcher->unsent > WATCH_WINDOW / 2) return;
    if (watcher_has_room(watcher)) watcher_resume(watches, watcher);
}

void watches_progress(struct watches *watches, uint64_t number)
{
    struct watcher *watcher = map_get(&watches->watchers, number);
    if (!watcher) return;
    watcher->wants_progress = true;
    if (watcher->state == WATCHER_LIVE) send_progress(watches, watcher);
}

/* --- along --- */

void watches_applied(struct watches *watches, struct arena *arena, uint64_t index, struct event *events,
                     const struct lease_change *leases)
{
    watches->view.applied = index;
    discovery_applied(watches->discovery, index, events);
    if (events && watches->topics.count) revision_send_live(watches, arena, events);
    if (!watches->waiters.count) return;
    polls_leases_ended(watches, arena, leases);
    polls_shards_changed(watches, arena, events);
    polls_task_groups_changed(watches, arena, events);
}

void watches_switched(struct watches *watches)
{
    static const enum watcher_state behind[] = {WATCHER_LIVE, WATCHER_CATCHING_UP};
    uint64_t applied = watches->view.applied;
    for (size_t i = 0; i < 2; i++) {
        CHAIN_EACH (watcher, &watches->states[behind[i]], of_state) {
            uint64_t at = behind[i] == WATCHER_LIVE ? applied : watches->catchup_revision;
            if (watcher->seen < at) watcher->seen = at;
            watcher_enter(watches, watcher, WATCHER_WAITING);
        }
    }
    discovery_switched(watches->discovery);
    polls_wake_all(watches);
}

/* A ping carries no revision, so it is also sent during the initial state. A form without pings gets a
 * bookmark even if its revision has not changed. */
static void give_sign(struct watches *watches, struct watcher *watcher, struct chunk *ping)
{
    uint64_t known = watcher->state == WATCHER_LIVE ? watches->view.applied : watcher->seen;
    if (watcher->state == WATCHER_CATCHING_UP && watches->catchup_revision > known)
        known = watches->catchup_revision;
    if (known > watches->view.applied) known = watches->view.applied; /* It starts in the future. */
    if (watcher->unsent >= WATCH_NARROW_WINDOW || hold_heartbeat(watches, watcher)) return;
    if (ping) send_chunk(watches, watcher, ping, false);
    discovery_wake(watches, watcher);
    if (watcher->subscriptions || watcher->initial || watcher_is_within_revision(watcher)) return;
    if (!ping || watcher->resume_revision < known) watcher_send_bookmark(watches, watcher, known);
}

static void give_signs(struct watches *watches)
{
    struct chunk *pings[STREAM_FORMS] = {0};
    CHAIN_EACH (watcher, &watches->slots[watches->slot], of_slot) {
        const char *ping = stream_encoders[watcher->form].ping;
        if (ping && !pings[watcher->form]) pings[watcher->form] = chunk_new(slice_text(ping));
        give_sign(watches, watcher, pings[watcher->form]);
    }
    for (size_t i = 0; i < STREAM_FORMS; i++)
        if (pings[i]) chunk_release(pings[i]);
    watches->slot = (watches->slot + 1) % WATCH_SLOTS;
}

static bool has_backlog(const struct watches *watches)
{
    return watch_catchup_pending(watches) || watches->state_counts[WATCHER_INITIAL] ||
           parts_pending(watches) || discovery_pending(watches);
}

/* Each step encodes at least one event, which can exceed any time budget. */
static void send_backlog(struct watches *watches)
{
    initial_step(watches);
    discovery_step(watches);
    /* A watcher that has finished one large revision may need the next one. */
    uint64_t until_ms = boottime_ms() + WATCH_STEP_MS;
    for (size_t round = 0; round < ROUNDS_PER_TURN; round++) {
        watch_catchup_step(watches);
        if (!parts_step(watches) || boottime_ms() >= until_ms) break;
    }
    watches->live_revisions = 0;
}

void watches_turn(struct watches *watches)
{
    holds_catch_up(watches);
    watch_memory_step(watches);
    if (!watches->view.awaits_renewals) send_backlog(watches);
    watches->live_spent_ms = 0;
    polls_step(watches);
    holds_step(watches);
    uint64_t now_ms = watches->view.now_ms;
    if (!watches->watchers.count || now_ms < watches->slot_ms) return;
    give_signs(watches);
    watches->slot_ms = watches->slot_ms + SLOT_MS > now_ms ? watches->slot_ms + SLOT_MS : now_ms + SLOT_MS;
}

void watches_post(struct watches *watches)
{
    for (size_t i = 0; i < STREAM_FORMS; i++)
        if (watches->bookmarks[i]) {
            chunk_release(watches->bookmarks[i]);
            watches->bookmarks[i] = NULL;
        }
    struct batch_chain parcels = watches->batches;
    watches->batches = (struct batch_chain){0};
    CHAIN_EACH (parcel, &parcels, link)
        if (parcel->chunk) parcel->chunk->batch = NULL;
    if (parcels.first) mailbox_post(parcels);
}

uint64_t watches_next_ms(const struct watches *watches)
{
    bool woken = watches->woken.first;
    bool busy = (woken && !response_backlog_is_full()) || watches->due.first || watches->over.first ||
                watches->ended || pending_has_granted(watches->pending);
    if (busy || (has_backlog(watches) && !watches->view.awaits_renewals)) return 0;
    uint64_t until_ms = watches->watchers.count ? watches->slot_ms : UINT64_MAX;
    uint64_t retry_ms = watches->view.now_ms + (woken ? 1 : WATCH_RETRY_MS);
    if ((woken || watches->state_counts[WATCHER_STARVED]) && retry_ms < until_ms) until_ms = retry_ms;
    if (watches->holders.first && watches->session_until_ms < until_ms) until_ms = watches->session_until_ms;
    const struct timer *release = heap_first(&watches->lingering);
    if (release && release->at_ms < until_ms) until_ms = release->at_ms;
    const struct timer *first = heap_first(&watches->deadlines);
    return first && first->at_ms < until_ms ? first->at_ms : until_ms;
}

void watches_stop(struct watches *watches)
{
    watches->stopped = true;
    holds_stop(watches);
    polls_refuse(watches, OUTCOME_SHUTTING_DOWN, "", false);
    for (enum patience patience = PATIENCE_NONE; patience <= PATIENCE_DOUBT; patience++)
        watches_end_streams(watches, patience, "the node is shutting down");
}

void watches_withdraw(struct watches *watches, enum outcome outcome, const char *cause, bool keeps_stale)
{
    polls_refuse(watches, outcome, cause, keeps_stale);
    watches_end_streams(watches, PATIENCE_NONE, cause);
}

struct watches_counts watches_counts(const struct watches *watches)
{
    return (struct watches_counts){watches->watchers.count,
                                   watches->state_counts[WATCHER_LIVE] +
                                       watches->state_counts[WATCHER_DISCOVERED],
                                   watches->waiters.count, watches->resets};
}

void watches_check(const struct watches *watches)
{
    size_t count = 0;
    for (size_t i = 0; i < WATCHER_STATES; i++) {
        size_t here = 0;
        CHAIN_EACH (watcher, &watches->states[i], of_state) here++;
        CHECK(here == watches->state_counts[i]);
        count += here;
    }
    CHECK(count == watches->watchers.count);
}
