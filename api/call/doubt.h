/* A doubt is input that is valid, but probably a mistake, such as `ttl=600` or a setting that would have no effect. It
 * fails the request, unless it only repeats what an object's settings already are. Only the node knows those, so it
 * decides such doubts (coordd/node/request/doubts.h). */
#ifndef COORDD_API_CALL_DOUBT_H
#define COORDD_API_CALL_DOUBT_H

#include "base/chain.h"
#include "coord/codec/record.h"
#include "coord/outcome.h"

enum doubt_kind {
    DOUBT_VALUE,    /* The field's value is probably not what the client means. */
    DOUBT_OMISSION, /* The request lacks the field, or all settings if there is no `field`. */
    DOUBT_NEEDS,    /* The field's `needs` are not met, or that depends on the stored settings. */
    DOUBT_FUTILE    /* The field's `why_futile` has to be asked. */
};

struct doubt {
    CHAIN_LINK(doubt) link;
    enum doubt_kind kind;
    struct slice path;   /* The field's path, for the error. */
    struct slice detail; /* The message. It is empty if the request alone gives no reason to doubt. */
    /* The result of the object's GET if the input sets stored settings, and otherwise NULL. */
    const struct record *shown;
    const struct record *record; /* The layout of `args`, which name the object. */
    const void *args;
    const struct field *field;
};
CHAIN(doubt_chain, doubt);

static inline enum outcome doubt_outcome(const struct doubt *doubt)
{
    return doubt->kind == DOUBT_NEEDS || doubt->kind == DOUBT_FUTILE ? OUTCOME_SENSELESS : OUTCOME_BAD_FIELD;
}

/* Decides a doubt about stored settings with a new `apply`, which it only reads. Returns the error's message, or an
 * empty string if the request may proceed. */
struct slice doubt_decide(const struct doubt *doubt, struct apply *apply);

#endif
