/* A doubt is input that is valid, but probably a mistake, such as `ttl=600`. It fails the request, unless it only repeats what
 * an object's settings already are. Only the node knows those, so it decides such doubts (coordd/node/request/doubts.h). */
#ifndef COORDD_API_CALL_DOUBT_H
#define COORDD_API_CALL_DOUBT_H

#include "base/chain.h"
#include "coord/codec/record.h"

struct doubt {
    CHAIN_LINK(doubt) link;
    struct slice path, detail; /* The field's path and the message, for the error. */
    /* The result of the object's GET if the input sets stored settings, and otherwise NULL. */
    const struct record *shown;
    const struct record *record; /* The layout of `args`, which name the object. */
    const void *args;
    const struct field *field; /* NULL means that the request has no settings, so it would reset them all. */
};
CHAIN(doubt_chain, doubt);

struct apply;
/* Decides a doubt about stored settings with a new `apply`, which it only reads. Returns the error's message, or an
 * empty string if the request may proceed. */
struct slice doubt_decide(const struct doubt *doubt, struct apply *apply);

#endif
