/* Streams of events on their way from the node to clients: chunks of bytes, made once and shared by all who
 * get them; parcels, which take a chunk to many streams of one api thread; and what events look like. No h2o
 * here.
 *
 * Invariants: 1. A chunk does not change once it is in a parcel. 2. A stream whose call the node answered
 * with a success is the node's to feed until a parcel with `last` names it; then the node has forgotten it.
 */
#ifndef COORDD_API_CALL_STREAM_H
#define COORDD_API_CALL_STREAM_H

#include "api/call/encoder.h"

#include <stdatomic.h>

struct api_loop;
struct stream; /* the api's end of one (api/http/http_stream.c) */
struct stream_batch;

struct chunk {
    _Atomic uint32_t references;
    uint32_t size;
    struct stream_batch *parcel; /* the node's: the newest one under way with it */
    uint8_t bytes[];
};

struct chunk *chunk_new(struct slice bytes); /* with one reference */
void chunk_hold(struct chunk *chunk);
void chunk_release(struct chunk *chunk);
uint64_t chunk_bytes_alive(void); /* of all chunks of this process */

struct stream_batch {
    struct stream_batch *next;
    struct api_loop *home;
    struct chunk *chunk; /* NULL: nothing but the end */
    uint64_t sequence;   /* the node's */
    bool last;           /* these streams end behind the chunk */
    size_t count, capacity;
    struct stream **streams;
};

struct stream_batch *stream_batch_new(struct api_loop *home, struct chunk *chunk,
                                      bool last); /* takes a reference */
void stream_batch_add(struct stream_batch *parcel, struct stream *stream);
void stream_batch_free(struct stream_batch *parcel);

#endif
