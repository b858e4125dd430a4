/* Makes h2o encrypt a small message as one TLS record. h2o encrypts each piece of its output separately, and each
 * record costs both sides about as much as a kilobyte of data. */
#include "api/http/http.h"

enum { JOINED_BYTES_MAX = 64 * 1024 };

static __thread h2o_iovec_t pulled_body;

/* h2o calls this immediately, with the space that follows the head. */
static h2o_send_state_t pull_body(h2o_generator_t *generator, h2o_req_t *req, h2o_iovec_t *space)
{
    (void)generator, (void)req;
    memcpy(space->base, pulled_body.base, pulled_body.len);
    space->len = pulled_body.len;
    return H2O_SEND_STATE_FINAL;
}

/* h2o pulls up to 64 KiB in one step, including the head. */
static bool is_small(const h2o_res_t *response)
{
    size_t size = response->content_length;
    for (size_t i = 0; i < response->headers.size; i++) size += response->headers.entries[i].value.len;
    return size <= POOL_SMALL_BYTES;
}

/* Joins a chunk with its framing. h2o has encrypted the copy when it returns. */
static void join_parts(h2o_ostream_t *stream, h2o_req_t *req, h2o_iovec_t *parts, size_t count,
                       h2o_send_state_t state)
{
    char bytes[JOINED_BYTES_MAX];
    h2o_iovec_t joined = {bytes, 0};
    size_t taken = 0;
    for (; taken < count && parts[taken].len <= sizeof bytes - joined.len; joined.len += parts[taken++].len)
        if (parts[taken].len) memcpy(bytes + joined.len, parts[taken].base, parts[taken].len);
    if (taken) parts[--taken] = joined;
    h2o_ostream_send_next(stream, req, parts + taken, count - taken, state);
}

void records_send(h2o_req_t *req, h2o_iovec_t *parts, size_t count, h2o_send_state_t state)
{
    h2o_ostream_t *first = h2o_first_ostream(req);
    if (first->start_pull && state == H2O_SEND_STATE_FINAL && count == 1 &&
        parts->len == req->res.content_length && is_small(&req->res)) {
        pulled_body = *parts;
        first->start_pull(first, pull_body);
        return;
    }
    /* The only filter is h2o's chunked encoding. */
    if (first->next && first->next->do_send != join_parts)
        h2o_add_ostream(req, sizeof *first, &first->next)->do_send = join_parts;
    h2o_send(req, parts, count, state);
}
