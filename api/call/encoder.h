/* The wire formats of streams. Each stream form has one encoder, and nothing else knows its bytes.
 *
 * The node thread runs the encoders. It encodes an event once for each form that is in use and shares the
 * bytes among all streams of that form, so the output must not depend on the stream that receives it. */
#ifndef COORDD_API_CALL_ENCODER_H
#define COORDD_API_CALL_ENCODER_H

#include "base/slice.h"
#include "coord/event.h"

/* Any front end can use the two text forms. The other numbers are for stream_form_add. */
enum stream_form { STREAM_SSE, STREAM_NDJSON, STREAM_FORMS = 6 };

/* Each function appends one message to `out`. The stream_* functions below describe the parameters. */
struct stream_encoder {
    const char *content_type;
    void (*event)(const struct event *event, const char *type, bool more, struct buffer *out);
    void (*control)(const char *type, uint64_t revision, bool resumable, struct slice detail,
                    struct buffer *out);
    void (*keepalive)(uint64_t revision, uint64_t expires_in_ms, uint64_t elapsed_ms, struct buffer *out);
    /* A heartbeat that applications do not see. If it is NULL, bookmarks serve as heartbeats. */
    const char *ping;
    /* A message that applications do not see, and that makes a client resume from revision 0 after a
     * disconnect. It is NULL if the clients of this form do not reconnect automatically. */
    const char *resume_from_zero;
    /* One chunk may hold several events of a revision, except for the last one. Each event after the first is
     * appended without this many leading bytes. */
    size_t header_size;
};

/* Read only the row of a form that a stream has, because the others may be empty or being added. */
extern struct stream_encoder stream_encoders[STREAM_FORMS];

/* Adds a front end's own form. Call it before the API threads start. */
enum stream_form stream_form_add(const struct stream_encoder *encoder);

/* Encodes one event. Its JSON looks like this:
 *
 *     {"revision":913,"more":false,"type":"acquired","path":"/locks/deploy","time":"2026-...Z","data":{...}}
 *
 * `more` means that further events of the same revision follow. A client that resumed from this revision
 * would miss them, so SSE uses the revision as the event ID only if `more` is false. */
static inline void stream_event(const struct event *event, const char *type, bool more, enum stream_form form,
                                struct buffer *out)
{
    stream_encoders[form].event(event, type, more, out);
}

/* Encodes a message about the stream itself. A "bookmark" reports that all events up to `revision` have been
 * sent, and "progress" is a bookmark that answers NOTICE_PROGRESS. "reset", "end" and "lost" give their reason in `detail`. If `resumable` is true, the client may
 * resume from `revision`, and SSE uses it as the event ID. */
static inline void stream_control(const char *type, uint64_t revision, bool resumable, struct slice detail,
                                  enum stream_form form, struct buffer *out)
{
    stream_encoders[form].control(type, revision, resumable, detail, out);
}

/* Encodes the "keepalive" event of a hold stream. The grant does not expire for `expires_in_ms`, counted from
 * `elapsed_ms` after the node received the request. */
static inline void stream_keepalive(uint64_t revision, uint64_t expires_in_ms, uint64_t elapsed_ms,
                                    enum stream_form form, struct buffer *out)
{
    stream_encoders[form].keepalive(revision, expires_in_ms, elapsed_ms, out);
}

/* Encodes the form's ping, or a bookmark at `revision` if the form has no ping. */
void stream_heartbeat(uint64_t revision, enum stream_form form, struct buffer *out);

#endif
