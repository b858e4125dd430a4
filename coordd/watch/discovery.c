#include "coordd/watch/discovery.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/resource.h"
#include "coordd/watch/discovery_loads.h"
#include "coordd/watch/load_sweep.h"
#include "coordd/watch/roster_events.h"

enum { PAGE_BYTES = WATCH_SMALL_BYTES / 2, PAGE_ENTRIES = 1024, SHARED_PAGES = 16 };

/* A roster and the streams that read it. */
struct feed {
    struct sorted_item by_selection;
    CHAIN_LINK(feed) link;
    CHAIN(, subscription) subscriptions;
    struct roster roster;
    uint64_t announced; /* the roster's position when the streams were last woken */
    struct load_sweep sweep;
    size_t load_readers;
    uint8_t key[];
};

struct subscription {
    CHAIN_LINK(subscription) of_feed;
    struct feed *feed;
    struct watcher *watcher;
    uint64_t since;    /* the revision of the copy with which the client has started, or 0 */
    uint64_t start;    /* Entries up to this position are compared with that copy. 0: it has not started. */
    uint64_t position; /* The client has the entries up to this one. */
    uint64_t report_position[REPORT_KINDS]; /* the same for the reports */
    /* It receives reports once this many sweeps have finished, because older ones could replace what the client
     * has just read. 0: it wants none. */
    uint64_t first_sweep;
};

struct subscriptions {
    uint64_t restriction; /* See restriction_of. */
    size_t count;
    struct subscription items[];
};

/* The events of the entries in (from, to], which streams at the same position share during one step. */
struct shared_page {
    const struct feed *feed;
    enum stream_form form;
    enum report_kind kind; /* REPORT_KINDS for a page of members */
    uint64_t from, to;
    struct chunk *chunk;
};

struct discovery {
    struct member_log log;
    struct sorted by_selection;
    CHAIN(, feed) feeds;
    struct load_sweeps sweeps;
    size_t feed_count;
    size_t outdated; /* This many feeds at the front of the chain may be behind the log. */
};

struct step {
    struct watches *watches;
    struct apply apply;
    uint64_t until_ms;
    struct shared_page pages[SHARED_PAGES];
    size_t page_count;
};

struct discovery *discovery_new(void)
{
    return memory_new(sizeof(struct discovery));
}

void discovery_free(struct discovery *discovery)
{
    member_log_clear(&discovery->log);
    heap_free(&discovery->sweeps.timers);
    free(discovery);
}

static struct feed *feed_of_all(const struct discovery *discovery)
{
    struct feed *first = (struct feed *)sorted_seek(&discovery->by_selection, SLICE(""));
    return first && roster_is_of_all(&first->roster) ? first : NULL;
}

/* --- permissions --- */

static bool may_read(const struct watcher *watcher, struct slice group)
{
    struct key path = {.size = 0};
    key_bytes(&path, SLICE(GROUPS_PATH));
    key_bytes(&path, group);
    return reader_sees(watcher->topic->reader, key_slice(&path));
}

/* For a stream of all groups from which some are hidden, returns a hash of the reader's rules. Otherwise returns 0. */
static uint64_t restriction_of(const struct watcher *watcher)
{
    const struct identity *identity = watcher->topic->reader->identity;
    if (!identity || !roster_is_of_all(&watcher->subscriptions->items[0].feed->roster)) return 0;
    return identity_may(identity, MAY_READ, SLICE(GROUPS_PATH), true)
               ? 0
               : hash_bytes(HASH_BEGIN, identity->rules) | 1;
}

bool discovery_is_permitted(const struct watcher *watcher)
{
    for (size_t i = 0; i < watcher->subscriptions->count; i++) {
        struct slice group = watcher->subscriptions->items[i].feed->roster.selection.group;
        if (!group.size)
            return identity_may_some(watcher->topic->reader->identity, MAY_READ, SLICE(GROUPS_PATH));
        if (!may_read(watcher, group)) return false;
    }
    return true;
}

/* Sends a new list if the reader may see different groups than before. */
static void update_restriction(struct watches *watches, struct watcher *watcher)
{
    struct subscriptions *all = watcher->subscriptions;
    uint64_t restriction = restriction_of(watcher);
    if (restriction == all->restriction) return;
    all->restriction = restriction;
    all->items[0].since = all->items[0].start = 0;
    discovery_wake(watches, watcher);
}

void discovery_access_changed(struct watches *watches)
{
    struct feed *all = feed_of_all(watches->discovery);
    if (!all) return;
    CHAIN_EACH (subscription, &all->subscriptions, of_feed)
        update_restriction(watches, subscription->watcher);
}

/* --- opening and closing --- */

static struct slice key_of_selection(struct arena *arena, const struct selection *selection)
{
    return arena_printf(arena, "%.*s\n%.*s\n%.*s", SLICE_ARGS(selection->group),
                        SLICE_ARGS(selection->filter.tag), SLICE_ARGS(selection->filter.version));
}

static struct feed *find_feed(const struct discovery *discovery, struct slice key)
{
    struct feed *feed = (struct feed *)sorted_seek(&discovery->by_selection, key);
    return feed && slice_equal(feed->by_selection.key, key) ? feed : NULL;
}

static struct feed *feed_of(struct discovery *discovery, struct arena *arena,
                            const struct selection *selection)
{
    struct slice key = key_of_selection(arena, selection);
    struct feed *feed = find_feed(discovery, key);
    if (feed) return feed;
    feed = memory_new(sizeof *feed + key.size);
    resource_reserve(RESOURCE_DISCOVERY, sizeof *feed + key.size);
    key.data = memcpy(feed->key, key.data, key.size);
    feed->by_selection.key = key;
    feed->roster.selection.group = slice_take_until(&key, '\n');
    feed->roster.selection.filter.tag = slice_take_until(&key, '\n');
    feed->roster.selection.filter.version = key;
    sorted_add(&discovery->by_selection, &feed->by_selection);
    CHAIN_APPEND(&discovery->feeds, feed, link);
    discovery->feed_count++;
    return feed;
}

static void add_load_reader(struct discovery *discovery, struct subscription *subscription)
{
    discovery->sweeps.readers++;
    subscription->feed->load_readers++;
    /* Earlier heartbeat times are no better than those of its copy, and would make a reconnect expensive. */
    subscription->report_position[REPORT_HEARTBEAT] =
        subscription->feed->roster.report_position[REPORT_HEARTBEAT];
    subscription->first_sweep = load_sweep_request(&discovery->sweeps, &subscription->feed->sweep);
}

static void remove_load_reader(struct discovery *discovery, struct feed *feed)
{
    discovery->sweeps.readers--;
    if (!--feed->load_readers) heap_remove(&discovery->sweeps.timers, &feed->sweep.timer);
}

void discovery_open(struct watches *watches, struct call *call, const struct watch_request *request)
{
    /* The topic only holds the reader. No event has its path. */
    const struct watch_request no_events = {.scopes = {{.path = SLICE(GROUPS_PATH)}}, .scope_count = 1};
    const struct selection *selections = request->selections.items;
    if (!resource_fits(RESOURCE_DISCOVERY, 0)) {
        pending_overloaded(watches->pending, call, RESOURCE_DISCOVERY);
        return;
    }
    struct watcher *watcher = watcher_new(watches, call, &no_events);
    struct subscriptions *all = memory_new(sizeof *all + request->selections.count * sizeof *all->items);
    for (; all->count < request->selections.count; all->count++) {
        const struct selection *selection = &selections[all->count];
        struct subscription *subscription = &all->items[all->count];
        uint64_t since = call->work.since_given ? call->work.since : 0;
        if (selection->since_given) since = selection->since;
        if (since <= watches->view.applied && !events_lost(watches->view.rows, since))
            subscription->since = since;
        subscription->watcher = watcher;
        subscription->feed = feed_of(watches->discovery, &call->arena, selection);
        CHAIN_APPEND(&subscription->feed->subscriptions, subscription, of_feed);
        if (selection->load) add_load_reader(watches->discovery, subscription);
    }
    watcher->subscriptions = all;
    watcher_enter(watches, watcher, WATCHER_DISCOVERING);
    update_restriction(watches, watcher);
    pending_reply(watches->pending, call, &(struct answer){.outcome = OUTCOME_OK}, watches->view.applied);
}

void discovery_close(struct watches *watches, struct watcher *watcher)
{
    struct discovery *discovery = watches->discovery;
    for (size_t i = 0; i < watcher->subscriptions->count; i++) {
        struct subscription *subscription = &watcher->subscriptions->items[i];
        struct feed *feed = subscription->feed;
        CHAIN_REMOVE(&feed->subscriptions, subscription, of_feed);
        if (subscription->first_sweep) remove_load_reader(discovery, feed);
        if (feed->subscriptions.first) continue;
        roster_clear(&feed->roster);
        sorted_remove(&discovery->by_selection, &feed->by_selection);
        CHAIN_REMOVE(&discovery->feeds, feed, link);
        resource_release(RESOURCE_DISCOVERY, sizeof *feed + feed->by_selection.key.size);
        if (--discovery->feed_count < discovery->outdated) discovery->outdated--;
        free(feed);
    }
    free(watcher->subscriptions);
}

/* Ends the streams of the largest rosters until the others fit. A burst in another resource lowers the limit for a
 * moment, which rejects only new streams. */
static void keep_budget(struct watches *watches)
{
    struct discovery *discovery = watches->discovery;
    while (discovery->feeds.first &&
           resource_used(RESOURCE_DISCOVERY) > resource_maximum(RESOURCE_DISCOVERY)) {
        struct feed *largest = discovery->feeds.first;
        CHAIN_EACH (feed, &discovery->feeds, link)
            if (feed->roster.bytes >= largest->roster.bytes) largest = feed;
        for (size_t count = discovery->feed_count; count == discovery->feed_count;) {
            struct watcher *watcher = largest->subscriptions.first->watcher;
            struct chunk *chunk = watch_control("end", watches->view.applied, false,
                                                resource_table[RESOURCE_DISCOVERY].message, watcher->form);
            resource_count_rejection(RESOURCE_DISCOVERY);
            watcher_end(watches, watcher, chunk);
            chunk_release(chunk);
        }
    }
}

/* --- changes --- */

void discovery_applied(struct discovery *discovery, uint64_t revision, const struct event *events)
{
    if (!member_log_add(&discovery->log, revision, events)) return;
    discovery->outdated = discovery->feed_count;
    /* `coordd dns` compares its bookmark with the groups' versions, which a moved shard also increases. */
    struct feed *all = feed_of_all(discovery);
    if (all) all->announced = 0;
}

void discovery_switched(struct discovery *discovery)
{
    member_log_clear(&discovery->log);
    discovery->outdated = discovery->feed_count;
}

void discovery_wake(struct watches *watches, struct watcher *watcher)
{
    if (watcher->state == WATCHER_DISCOVERED) watcher_enter(watches, watcher, WATCHER_DISCOVERING);
}

static bool update_feed(struct step *step, struct feed *feed)
{
    if (!roster_update(&feed->roster, &step->watches->discovery->log, &step->apply, step->until_ms))
        return false;
    if (feed->announced == feed->roster.position) return true;
    feed->announced = feed->roster.position;
    if (feed->load_readers) load_sweep_request(&step->watches->discovery->sweeps, &feed->sweep);
    CHAIN_EACH (subscription, &feed->subscriptions, of_feed)
        discovery_wake(step->watches, subscription->watcher);
    return true;
}

/* --- loads --- */

/* Returns the first kind of which the client lacks a report, or REPORT_KINDS. */
static enum report_kind lacking_kind(const struct subscription *subscription)
{
    const struct feed *feed = subscription->feed;
    if (!subscription->first_sweep || feed->sweep.finished < subscription->first_sweep) return REPORT_KINDS;
    enum report_kind kind = 0;
    while (kind < REPORT_KINDS && subscription->report_position[kind] >= feed->roster.report_position[kind])
        kind++;
    return kind;
}

static bool lacks_reports(const struct subscription *subscription)
{
    return lacking_kind(subscription) != REPORT_KINDS;
}

uint64_t discovery_loads_next_ms(const struct watches *watches)
{
    const struct timer *first = heap_first(&watches->discovery->sweeps.timers);
    return first ? first->at_ms : UINT64_MAX;
}

bool discovery_loads_query(struct watches *watches, struct arena *arena, struct member_loads *query)
{
    struct load_sweeps *sweeps = &watches->discovery->sweeps;
    uint64_t now_ms = watches->view.now_ms;
    if (discovery_loads_next_ms(watches) > now_ms) return false;
    struct feed *feed = CONTAINER_OF(heap_first(&sweeps->timers), struct feed, sweep.timer);
    if (feed->roster.phase != ROSTER_LOADED || feed->roster.unranked) {
        heap_set(&sweeps->timers, &feed->sweep.timer, now_ms + WATCH_RETRY_MS);
        return false;
    }
    *query = load_sweep_query(sweeps, &feed->sweep, &feed->roster, arena, now_ms);
    return true;
}

void discovery_loads_receive(struct watches *watches, struct arena *arena,
                             const struct member_loads *response)
{
    struct discovery *discovery = watches->discovery;
    struct feed *feed = find_feed(discovery, key_of_selection(arena, &response->selection));
    if (!feed || !feed->load_readers ||
        !load_sweep_receive(&discovery->sweeps, &feed->sweep, &feed->roster, response, watches->view.now_ms))
        return;
    CHAIN_EACH (subscription, &feed->subscriptions, of_feed)
        if (lacks_reports(subscription)) discovery_wake(watches, subscription->watcher);
}

/* --- sending --- */

static bool lacks_members(const struct subscription *subscription)
{
    return !subscription->start || subscription->position < subscription->feed->roster.position;
}

/* Whether the roster has deleted an entry that the client needs. */
static bool has_gap(const struct subscription *subscription)
{
    const struct roster *roster = &subscription->feed->roster;
    if (subscription->position >= roster->dropped) return false;
    return subscription->start < roster->dropped ||
           (subscription->since && subscription->since < roster->floor);
}

/* Encodes the next events, and advances the subscription. */
static void write_page(struct roster_writer *writer, struct subscription *subscription)
{
    const struct roster *roster = writer->roster;
    const struct watcher *watcher = subscription->watcher;
    if (!subscription->start || has_gap(subscription)) {
        if (subscription->start || subscription->since < roster->floor) subscription->since = 0;
        subscription->start = roster->position;
        subscription->position = 0;
        if (subscription->report_position[REPORT_LOAD]) {
            subscription->report_position[REPORT_LOAD] = 0;
            subscription->first_sweep =
                load_sweep_request(&writer->watches->discovery->sweeps, &subscription->feed->sweep);
        }
        if (!subscription->since) roster_write_list(writer);
    }
    for (size_t i = 0; i < PAGE_ENTRIES && writer->text.size < PAGE_BYTES; i++) {
        const struct roster_entry *entry = roster_after(roster, subscription->position);
        subscription->position = entry ? entry->position : roster->position;
        if (!entry) return;
        if (entry->position <= subscription->start && !roster_differs(roster, entry, subscription->since))
            continue;
        if (!watcher->subscriptions->restriction || may_read(watcher, slice_text((const char *)entry->name)))
            roster_write_entry(writer, entry);
    }
}

static bool send_shared_page(struct step *step, struct subscription *subscription, enum report_kind kind,
                             uint64_t *position)
{
    for (size_t i = 0; i < step->page_count; i++) {
        const struct shared_page *page = &step->pages[i];
        if (page->feed != subscription->feed || page->kind != kind || page->from != *position ||
            page->form != subscription->watcher->form)
            continue;
        send_chunk(step->watches, subscription->watcher, page->chunk, false);
        *position = page->to;
        return true;
    }
    return false;
}

/* Returns false if the watcher must wait for memory. */
static bool send_page(struct step *step, struct subscription *subscription)
{
    const struct subscription before = *subscription;
    struct watcher *watcher = before.watcher;
    bool of_reports = !lacks_members(subscription);
    enum report_kind kind = of_reports ? lacking_kind(subscription) : REPORT_KINDS;
    uint64_t *position = of_reports ? &subscription->report_position[kind] : &subscription->position;
    uint64_t from = *position;
    bool shares = before.start && before.position >= before.start && !has_gap(&before) &&
                  !watcher->subscriptions->restriction;
    if (shares && send_shared_page(step, subscription, kind, position)) return true;
    struct roster_writer writer = {step->watches, &before.feed->roster, &step->apply, watcher->form, {0}};
    if (of_reports)
        *position = roster_write_reports(&writer, kind, from, PAGE_BYTES);
    else
        write_page(&writer, subscription);
    bool admitted = writer.text.size <= WATCH_SMALL_BYTES || watch_memory_admits(step->watches, watcher);
    if (!admitted) {
        *subscription = before;
        watch_memory_await(step->watches, watcher);
    } else if (writer.text.size) {
        struct chunk *chunk = chunk_new(buffer_slice(&writer.text));
        send_chunk(step->watches, watcher, chunk, false);
        if (shares && step->page_count < SHARED_PAGES)
            step->pages[step->page_count++] =
                (struct shared_page){before.feed, watcher->form, kind, from, *position, chunk};
        else
            chunk_release(chunk);
    }
    buffer_free(&writer.text);
    return admitted;
}

static bool has_room(struct watches *watches, struct watcher *watcher)
{
    if (watcher_has_room(watcher)) return true;
    watcher_enter(watches, watcher, WATCHER_BLOCKED);
    return false;
}

/* Sends a bookmark only if all of the watcher's copies become current within this call. */
static void serve(struct step *step, struct watcher *watcher)
{
    struct watches *watches = step->watches;
    watcher_enter(watches, watcher, WATCHER_DISCOVERING); /* If it does not finish, the others come first. */
    bool sent = false;
    for (size_t i = 0; i < watcher->subscriptions->count; i++) {
        struct subscription *subscription = &watcher->subscriptions->items[i];
        if (!update_feed(step, subscription->feed)) return;
        while (lacks_members(subscription) || lacks_reports(subscription)) {
            if (sent && boottime_ms() >= step->until_ms) return;
            if (!has_room(watches, watcher) || !send_page(step, subscription)) return;
            sent = true;
        }
    }
    if (!sent && !has_room(watches, watcher)) return;
    watch_memory_done(watches, watcher);
    watcher_send_bookmark(watches, watcher, watches->view.applied);
    watcher_enter(watches, watcher, WATCHER_DISCOVERED);
}

bool discovery_pending(const struct watches *watches)
{
    return watches->discovery->outdated || watches->state_counts[WATCHER_DISCOVERING];
}

void discovery_step(struct watches *watches)
{
    if (!discovery_pending(watches)) return;
    struct discovery *discovery = watches->discovery;
    const struct watches_view *view = &watches->view;
    struct step step = {.watches = watches, .until_ms = boottime_ms() + WATCH_STEP_MS};
    apply_begin(&step.apply, view->rows, &watches->arena, view->applied, view->term, view->time_ms);
    while (discovery->outdated) {
        struct feed *feed = discovery->feeds.first;
        CHECK(feed);
        CHAIN_REMOVE(&discovery->feeds, feed, link);
        CHAIN_APPEND(&discovery->feeds, feed, link);
        discovery->outdated = update_feed(&step, feed) ? discovery->outdated - 1 : discovery->feed_count;
        if (boottime_ms() >= step.until_ms) break;
    }
    step.until_ms = boottime_ms() + WATCH_STEP_MS;
    while (watches->states[WATCHER_DISCOVERING].first) {
        serve(&step, watches->states[WATCHER_DISCOVERING].first);
        if (boottime_ms() >= step.until_ms) break;
    }
    for (size_t i = 0; i < step.page_count; i++) chunk_release(step.pages[i].chunk);
    arena_reset(&watches->arena);
    keep_budget(watches);
}
