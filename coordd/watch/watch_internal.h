/* The types and functions that the files of coordd/watch share. README.md lists those files. */
#ifndef COORDD_WATCH_INTERNAL_H
#define COORDD_WATCH_INTERNAL_H

#include "api/call/boottime.h"
#include "api/call/mailbox.h"
#include "base/heap.h"
#include "base/map.h"
#include "coord/access/access.h"
#include "coord/event_cursor.h"
#include "coord/history/dropped.h"
#include "coord/watch/watch.h"
#include "coordd/watch/watch.h"

enum {
    WATCH_SLOTS = 20,
    WATCH_LIVE_MS = 20, /* the time for live deliveries in one iteration of the node's loop */
    WATCH_STEP_MS = 5,  /* the time for each other kind of work */
    WATCH_SMALL_BYTES = WATCH_NARROW_WINDOW, /* A chunk up to this size does not wait for memory. */
    WATCH_RETRY_MS = 10,                     /* the interval at which work that waits for memory is retried */
};

CHAIN(watcher_chain, watcher);

/* --- permissions (watch_reader.c) --- */

struct reader {
    struct reader *next; /* the next reader with the same hash */
    uint64_t hash;
    size_t watchers;
    struct caller caller;
    struct arena arena;
    const struct identity *identity; /* NULL if access control is off */
    const struct access_gap *gap;    /* NULL if the caller has a verified credential */
};
/* Returns the caller, or an unknown one if it used an admin token that has been removed since. */
const struct caller *watch_caller(const struct watches *watches, const struct caller *caller);
/* Returns true if the caller has been authenticated by an access token. Such a caller is kept as a stored
 * caller, so that its stream or long poll outlives the rotation of the token. */
bool is_admitted_token(const struct watches *watches, const struct caller *caller);
struct reader *reader_of(struct watches *watches, const struct caller *caller);
/* Releases one watcher's reference. */
void reader_drop(struct watches *watches, struct reader *reader);
bool reader_sees(const struct reader *reader, struct slice path);

/* --- the index of watched paths (watch_topic.c) --- */

/* A node of an interval tree (watch_ranges.c), for the paths in [from, to). */
struct range {
    struct range *left, *right;
    struct slice from, to;
    struct slice highest; /* the greatest `to` in this subtree */
    uint64_t serial;      /* orders ranges with the same `from`, and determines the node's priority */
};

struct ranges {
    struct range *root;
    uint64_t serial;
};

/* Set `from` and `to` first. Their bytes must stay valid until the range is removed. */
void ranges_add(struct ranges *ranges, struct range *range);
void ranges_remove(struct ranges *ranges, struct range *range);
/* Calls `found` for each range that contains `path`. Returns the number of nodes that it inspected. */
size_t ranges_find(const struct ranges *ranges, struct slice path,
                   void (*found)(void *context, struct range *range), void *context);

/* The watchers and long polls that have the same scope, event types and reader. */
struct topic {
    struct topic *next; /* the next topic with the same hash */
    struct watcher_chain watchers;
    CHAIN(, interest) polls;
    struct reader *reader; /* the reader of all of its watchers */
    uint64_t hash;
    uint64_t serial; /* It is never 0, and never reused. */
    bool prefix;
    size_t type_count;
    struct slice *types;
    struct slice path;
    struct range range; /* If `to` is set, the topic is found by this range instead of its prefix. */
    /* What the survey of one revision (watch_revision.c) has found so far. */
    struct topic_survey {
        uint64_t serial; /* of that survey */
        size_t events, first_ordinal, recipients;
        bool has_urgent;
        struct topic *next_hidden;
    } survey;
};

struct topics {
    struct ranges ranges;
    struct map by_hash;                         /* chains of topics */
    uint32_t lengths[EVENT_PATH_MAX + 1];       /* the number of prefix topics for each length of prefix */
    uint16_t used[EVENT_PATH_MAX + 1];          /* the lengths that are in use, in ascending order */
    uint32_t exact_lengths[EVENT_PATH_MAX + 1]; /* the number of topics of a single path, by its length */
    size_t used_count, count;
    uint64_t serial; /* of the newest topic */
};

/* Finds or creates a topic. `reader` is NULL for long polls, which are only woken and see no events. */
struct topic *topics_hold(struct topics *topics, const struct watch_scope *scope, struct list types,
                          struct reader *reader);
/* Frees the topic if it has no watchers or long polls left. */
void topics_drop(struct topics *topics, struct topic *topic);
/* Removes a topic from the index, and adds it again. Neither topics_hold nor topics_drop may run in between. */
void topics_hide(struct topics *topics, struct topic *topic);
void topics_show(struct topics *topics, struct topic *topic);
void topics_free(struct topics *topics);
/* Returns the topics that match `path`, as an array in the arena. */
struct topic **topics_of(const struct topics *topics, struct slice path, struct arena *arena, size_t *count);
bool topic_wants(const struct topic *topic, const struct event *event);

/* --- watchers --- */

enum watcher_state {
    WATCHER_LIVE,        /* It has been sent everything that was applied after `seen`. */
    WATCHER_WAITING,     /* It waits to join the catch-up, starting after `seen`. */
    WATCHER_CATCHING_UP, /* It has everything up to the later of `seen` and `catchup_revision`. */
    WATCHER_BLOCKED,     /* It has too many unsent bytes, and has been sent everything up to `seen`. */
    WATCHER_INITIAL,     /* It is being sent the initial state. */
    WATCHER_IN_PARTS,    /* It is being sent the revision after `seen` from the history, part by part. */
    WATCHER_STARVED,     /* Its next part or object waits for memory. */
    WATCHER_HURRIED,     /* only during holds_catch_up */
    WATCHER_DISCOVERING, /* a discovery stream that is owed changes or a bookmark */
    WATCHER_DISCOVERED,  /* a discovery stream that is up to date */
    WATCHER_STATES
};

struct initial;
struct outline;

struct watcher {
    CHAIN_LINK(watcher) of_state, of_topic, of_slot, of_holders;
    struct topic *topic;
    struct stream *stream;
    struct api_loop *home;
    uint64_t number;
    enum watcher_state state;
    enum stream_form form;
    enum patience patience;
    uint64_t seen;
    uint64_t resume_revision; /* the newest revision from which its client can resume */
    uint64_t unsent;          /* bytes for which the API thread has not yet returned credit */
    uint64_t sequence;        /* of the newest batch that names it */
    uint64_t sent_revision;
    size_t matched_last; /* the ordinal of its last event in the revision that is being sent */
    /* Where it continues within a revision; `place.revision` is 0 between revisions. It also skips the
     * events before `first_ordinal`. */
    struct event_place place;
    size_t first_ordinal;
    struct outline *outline;             /* of that revision once it is sent in parts, or NULL */
    uint64_t starved_ms;                 /* since when it has been denied memory; 0: it has not */
    struct subscriptions *subscriptions; /* of a discovery stream, or NULL */
    struct initial *initial;
    struct held *held;   /* the grant of a hold stream, or NULL */
    bool keys;           /* It follows the rules of watch.keys (coord/watch/watch_keys.h). */
    bool feed;           /* It is an API thread's own stream. */
    bool wants_progress; /* It gets a "progress" message when it becomes live. */
    bool over;           /* That grant has ended. */
};

/* The progress of sending the initial state, object by object (watch_initial.c). */
struct initial {
    struct watch_scope scope;
    size_t position; /* which of the lists of objects is being sent */
    bool begun;      /* A page of this list has been sent. */
    uint64_t seen;   /* The objects sent so far are current as of this revision. */
    /* The position in this list: the last name that was read, and its number if the objects are ordered by
     * one. */
    struct buffer cursor;
    uint64_t number;
    size_t page_size; /* It shrinks if the objects are too large to send a whole page. */
};

/* --- shared chunks (watch_memory.c) --- */

enum { PART_EVENTS = 256 };

/* The contents of a chunk: some events of one revision in one form. It has no padding. */
struct part {
    uint64_t revision, first_ordinal;
    uint64_t events[PART_EVENTS / 64]; /* a bit for each event from `first_ordinal` on */
    uint32_t form, more;
};

struct shared_chunks {
    struct map by_hash;
    CHAIN(, shared_chunk) all;
    uint64_t sweep_ms;
};

/* --- long polls (watch_poll.c) --- */

struct interest {
    CHAIN_LINK(interest) of_topic;
    struct topic *topic;
    struct waiter *waiter;
};

struct waiter {
    struct call *call; /* The waiter is stored in this call's arena. */
    CHAIN_LINK(waiter) of_woken;
    bool woken;
    bool searching;  /* It is not known yet whether the history has a change of its object. */
    bool narrowed;   /* Some events of its object do not wake it (poll_filter.h). */
    uint64_t digest; /* of the filtered list that its client has seen, or 0 */
    struct timer deadline, revision;
    size_t interest_count;
    struct interest interests[];
};

/* The history has no event of a scope in the revisions above `after`, up to `through`. */
struct quiet_range {
    uint64_t scope, after, through; /* `scope` is a cryptographic hash. */
};
enum { QUIET_RANGES = 4096 };

struct watches {
    struct pending *pending;
    const struct lease_clock *leases;
    struct watches_view view;
    struct arena arena;                      /* scratch memory for one step */
    struct admin_ids admins, removed_admins; /* The admin tokens accepted now, and the last ones removed. */
    struct discovery *discovery;
    struct topics topics;
    struct map readers;  /* chains of readers, by hash */
    struct map watchers; /* by call number */
    struct watcher_chain states[WATCHER_STATES];
    size_t state_counts[WATCHER_STATES];
    size_t patience_counts[PATIENCE_DOUBT + 1];
    uint64_t catchup_revision;
    struct watcher_chain slots[WATCH_SLOTS]; /* The slots take turns, which spreads out the heartbeats. */
    unsigned slot;
    uint64_t slot_ms; /* when the next slot is due */
    struct batch_chain batches;
    uint64_t sequence, surveys;
    size_t live_revisions;  /* the revisions with events in this iteration */
    uint64_t live_spent_ms; /* the time that live deliveries have taken in this iteration */
    struct shared_chunks shared;
    struct map outlines;     /* by revision */
    uint64_t rights_serial;  /* It increases when the permissions of readers change. */
    struct watcher *favored; /* It may exceed the budget, and no other may until `favored_until_ms`. */
    uint64_t favored_until_ms, starved_retry_ms;
    struct chunk *bookmarks[STREAM_FORMS]; /* the cached bookmark for the revision in `bookmarked` */
    uint64_t bookmarked[STREAM_FORMS];
    struct map waiters; /* by call number */
    struct heap deadlines, revisions;
    CHAIN(, waiter) woken;
    struct quiet_range quiet[QUIET_RANGES]; /* a cache for poll_search.c */
    struct call_chain due;
    uint64_t resets;
    struct watcher_chain holders,
        over; /* hold streams whose grant is valid, and those whose grant has ended */
    uint64_t session, session_until_ms;
    bool keepalives_due; /* The session was renewed, and some hold streams have not been told yet. */
    struct held *ended;
    /* The grants whose streams the node has ended before the time in their last keepalive. */
    struct heap lingering;
    uint64_t jwt_expires_ms; /* No reader's JWT expires before this wall-clock time; 0 if there is none. */
    bool stopped;
};

/* watch.c */
/* Opens a stream with a "reset" event, because the events after the client's revision are not available.
 * This is for a browser's EventSource, which resumes automatically and cannot handle an error status. */
void watches_open_anew(struct watches *watches, struct call *call);
struct watcher *watcher_new(struct watches *watches, struct call *call, const struct watch_request *request);
void watcher_enter(struct watches *watches, struct watcher *watcher, enum watcher_state state);
void watcher_end(struct watches *watches, struct watcher *watcher, struct chunk *last);
void watcher_reset(struct watches *watches, struct watcher *watcher, uint64_t floor);
/* Returns a chunk with a control message (see stream_control). The caller releases it. */
struct chunk *watch_control(const char *type, uint64_t revision, bool resumable, const char *detail,
                            enum stream_form form);
bool watcher_has_room(const struct watcher *watcher);
/* Continues to feed a watcher that was blocked or starved. */
void watcher_resume(struct watches *watches, struct watcher *watcher);
/* Returns true if the watcher has been sent some of its events of a revision, but not the last one. */
static inline bool watcher_is_within_revision(const struct watcher *watcher)
{
    return watcher->place.revision && watcher->sent_revision == watcher->place.revision;
}
/* Makes a watcher live that has been sent everything that was applied, and tells its client. */
void watcher_caught_up(struct watches *watches, struct watcher *watcher);
void watcher_send_bookmark(struct watches *watches, struct watcher *watcher, uint64_t revision);

/* watch_send.c */
void send_chunk(struct watches *watches, struct watcher *watcher, struct chunk *chunk, bool last);
/* Encodes an event, with its times converted to wall-clock time. */
void send_text(const struct watches *watches, struct arena *arena, const struct event *event,
               const char *type, bool more, enum stream_form form, struct buffer *text);
/* Like send_text, for an event whose data must still be filled in. */
void send_event_text(const struct watches *watches, struct arena *arena, const struct event *event, bool more,
                     enum stream_form form, struct buffer *text);

/* watch_revision.c */
/* Sends the events of an entry that has just been applied to the live watchers, and wakes the long polls. */
void revision_send_live(struct watches *watches, struct arena *arena, const struct event *events);
/* Sends the cursor's revision to the watchers in the state `whom`. Returns an estimate of the bytes that it
 * has read and encoded. */
size_t revision_send_stored(struct watches *watches, struct event_cursor *cursor, enum watcher_state whom);

/* watch_hold_catchup.c */
void holds_catch_up(struct watches *watches);

/* watch_parts.c */
/* Sends the watcher its events of this revision from the history, beginning with the one at `ordinal`. */
void parts_begin(struct watches *watches, struct watcher *watcher, uint64_t revision, size_t ordinal);
/* Returns true if parts_step has work now. */
bool parts_pending(const struct watches *watches);
/* Returns true if a watcher has reached the end of its revision. */
bool parts_step(struct watches *watches);

/* watch_memory.c */
/* Returns true if a new chunk of any size may be created for this watcher. */
bool watch_memory_admits(struct watches *watches, struct watcher *watcher);
/* Makes a watcher wait that watch_memory_admits has rejected. */
void watch_memory_await(struct watches *watches, struct watcher *watcher);
/* Call this when a watcher has been sent a whole revision or its initial state, and before it is freed. */
void watch_memory_done(struct watches *watches, struct watcher *watcher);
/* Frees unused chunks, and resumes the watchers for which there is memory. */
void watch_memory_step(struct watches *watches);
/* Returns the chunk with these contents, or NULL. The caller gets a reference. */
struct chunk *shared_find(struct watches *watches, const struct part *part);
void shared_add(struct watches *watches, const struct part *part, struct chunk *chunk);
void shared_free(struct watches *watches);

/* watch_catchup.c */
void watch_catchup_step(struct watches *watches);
bool watch_catchup_pending(const struct watches *watches);

/* watch_resume.c */
/* Returns true if the history has every event after `since` for the scope with this path. */
bool watch_keys_can_resume(struct rows *rows, struct slice path, bool prefix, uint64_t since);
/* The same for a new stream, to which the compaction mark applies as well. */
bool watch_keys_can_start(struct rows *rows, struct slice path, bool prefix, uint64_t since);
/* Returns the oldest revision after which any new stream can start. */
uint64_t watch_keys_oldest(struct rows *rows);

/* watch_hold.c */
/* Starts the streams whose acquiring command has succeeded. */
void holds_begin(struct watches *watches);
/* Ends the streams whose grant is lost or has ended, and sends keepalives. */
void holds_step(struct watches *watches);
/* Sends the periodic heartbeat together with a keepalive. Returns false if this stream gets no keepalives
 * now. */
bool hold_heartbeat(struct watches *watches, struct watcher *watcher);
bool hold_wants(const struct watcher *watcher, const struct event *event);
void hold_seen(struct watches *watches, struct watcher *watcher, const struct event *event);
/* Asks the holders to stop. A second call closes their streams. */
void holds_stop(struct watches *watches);
/* Makes watches_ended return the lingering grants that are promised until `by_ms` at most. */
/* Call this before the watcher of a hold stream ends because its connection has closed. */
void hold_dropped(struct watches *watches, const struct watcher *watcher);
void holds_end_lingering(struct watches *watches, uint64_t by_ms);
/* Call this before the watcher is freed. */
void hold_let_go(struct watches *watches, struct watcher *watcher);

static inline bool watches_suspend(const struct watches *watches, const struct operation *query)
{
    return watches->view.suspended && operation_set_has(watches->view.suspended, query);
}

/* watch_initial.c */
/* Whether showing the objects of this scope needs a suspended query. */
bool initial_is_suspended(const struct watches *watches, const struct watch_scope *scope);
struct initial *initial_new(const struct watch_scope *scope, uint64_t revision);
void initial_free(struct initial *initial);
bool initial_has_shown(const struct initial *initial, struct slice path);
void initial_step(struct watches *watches);

/* watch_initial_events.c */
/* Sends an object as an event of this `type`, or an event from the history if `type` is NULL. Returns false if it must wait for credit or for memory. */
bool initial_send(struct watches *watches, struct watcher *watcher, const struct event *event,
                  const char *type);
/* Sends events that have changed the objects that were already sent. Returns true if none is left. */
bool initial_catch_up(struct watches *watches, struct watcher *watcher);

/* watch_poll.c */
void polls_wake(struct watches *watches, struct topic *topic);
void polls_wake_path(struct watches *watches, struct arena *arena, struct slice path);
void polls_wake_all(struct watches *watches);
void polls_leases_ended(struct watches *watches, struct arena *arena, const struct lease_change *changes);
/* Wakes the calls whose revision has now been applied. */
void polls_reached(struct watches *watches);
void polls_step(struct watches *watches);
/* Keeps a STREAM call until this node has applied its `since`. */
void polls_ahead(struct watches *watches, struct call *call);
void polls_gone(struct watches *watches, uint64_t number);
void polls_refuse(struct watches *watches, enum outcome outcome, const char *detail, bool keeps_stale);

#endif
