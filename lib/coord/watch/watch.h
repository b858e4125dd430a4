/* Describes what an event stream or a long-polling query subscribes to. The node that has the client's
 * connection serves these requests (coordd/watch/watch.h), so they appear neither in the log nor in the
 * rows.
 *
 * To offer its own stream, a primitive declares an operation of the kind OPERATION_STREAM with a `watch`
 * hook. The hook fills in a struct watch_request with the functions below. election.observe is an example. */
#ifndef COORDD_COORD_PRIMITIVE_WATCH_H
#define COORDD_COORD_PRIMITIVE_WATCH_H

#include "coord/operation.h"

enum { WATCH_CODE = 8, WATCH_SCOPES_MAX = 16, WATCH_TYPES_MAX = 16 };

/* Selects the object at `path` or, with `prefix`, all objects whose paths start with `path`. */
struct watch_scope {
    struct slice path;
    bool prefix;
    /* Streams only: if `to` is set, the prefix is narrowed to the paths in [from, to). */
    struct slice from, to;
};

/* The subscription of a stream, which has one scope, or of a query that returns OUTCOME_UNCHANGED until an
 * event occurs in one of its scopes. The hook receives this struct zeroed. The hook does not choose the
 * revision at which a stream starts. Clients set that with `since` or Last-Event-ID, and `initial` is then
 * ignored. */
struct watch_request {
    struct watch_scope scopes[WATCH_SCOPES_MAX];
    size_t scope_count;
    struct list types;      /* struct slice: the names of the wanted event types; empty selects all */
    bool initial;           /* Streams only: start with a "present" event for each existing object. */
    bool keys;              /* Streams only: it follows the rules of watch.keys (watch_keys.h). */
    bool feed;              /* Streams only: an API thread's own stream (coordd/watch/README.md). */
    uint64_t revision;      /* Queries only: run again when this revision is applied, unless it is 0. */
    struct slice refusal;   /* If set, the request fails with OUTCOME_SENSELESS and this message. */
    struct list reads;      /* struct slice: paths that the caller must be able to read, besides the scopes */
    struct list selections; /* struct selection: set for a stream of group.discover */
    /* The remaining members are for a stream that holds an object for as long as it is open. The command
     * `first` runs first, on behalf of the client, and if it fails, its error is the response. Otherwise
     * its result becomes the data of the first event, "held", and its `undo` operation runs when the
     * client disconnects. The stream ends after an event whose type is in `ends` and whose data has the
     * result's token. The command should attach its grant to the node's session (apply->origin), so that
     * the grant ends with the session. */
    const struct operation *first;
    const void *first_args; /* allocated in the arena */
    struct list ends;       /* struct slice: the names of event types */
};

/* Adds a scope for the path that consists of `parent` (such as "/locks/") and `name`. With `prefix`, the
 * scope covers all paths that start with that path. */
void watch_scope_add(struct watch_request *request, struct arena *arena, const char *parent,
                     struct slice name, bool prefix);
/* Restricts the request to the event types in the NULL-terminated array `names`. */
void watch_types_are(struct watch_request *request, struct arena *arena, const char *const *names);
/* Sets up a stream that acquires an object with the command `take` and holds it until one of the events in
 * `ends` occurs. The stream also reports when the holder is asked to yield. */
void watch_holds(struct watch_request *request, struct arena *arena, const char *take, const void *args,
                 const char *const *ends);
bool watch_scope_holds(const struct watch_scope *scope, struct slice path);
/* Adds the scope that a query reads, which it derives from the operation's `object` pattern. */
void watch_object(struct watch_request *request, struct arena *arena, const struct operation *operation,
                  const void *args);

/* The details of a stream's error OUTCOME_REVISION_GONE. `oldest` is the oldest revision that is
 * available. */
struct watch_refused {
    uint64_t oldest, revision;
};
extern const struct record watch_refused_record;
extern const struct primitive watch_primitive;

#endif
