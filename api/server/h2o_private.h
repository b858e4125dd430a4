/* All uses of h2o's private members. Check them when you change the version of h2o. */
#ifndef COORDD_API_SERVER_H2O_PRIVATE_H
#define COORDD_API_SERVER_H2O_PRIVATE_H

#include <h2o.h>
#include <openssl/ssl.h>

_Static_assert(H2O_USE_LIBUV == 0, "libh2o-evloop has the layouts of its own event loop");
_Static_assert(sizeof(h2o_timeout_t) == 48 && sizeof(h2o_context_t) == 864, "headers and library disagree");

/* The first members of h2o's private struct, as they are in Debian's 2.2.5. */
struct h2o_tls_head {
    SSL_CTX *context;
    SSL *connection;
};

/* Returns NULL if the socket does not use TLS. */
static inline SSL *h2o_tls(const h2o_socket_t *socket)
{
    const struct h2o_tls_head *head = (const void *)socket->ssl;
    return head ? head->connection : NULL;
}

/* The callbacks of a socket's current read and write, or NULL. They can be assigned. */
#define H2O_READER(socket) ((socket)->_cb.read)
#define H2O_WRITER(socket) ((socket)->_cb.write)

/* Returns the first stage of a response's output. A generator needs it to offer its body for pulling. */
static inline h2o_ostream_t *h2o_first_ostream(const h2o_req_t *req)
{
    return req->_ostr_top;
}

/* Returns how many bytes can be appended without moving the contents. */
static inline size_t h2o_buffer_space(const h2o_buffer_t *buffer)
{
    return buffer->capacity - buffer->size - (size_t)(buffer->bytes - buffer->_buf);
}

static inline void h2o_cancel_timers(h2o_timeout_t *timeout)
{
    while (!h2o_linklist_is_empty(&timeout->_entries))
        h2o_timeout_unlink(H2O_STRUCT_FROM_MEMBER(h2o_timeout_entry_t, _link, timeout->_entries.next));
}

static inline void h2o_free_thread_caches(void)
{
    enum { PAGES_KEPT = 16 };
    h2o_mem_recycle_t *buffers = &h2o_socket_buffer_prototype.allocator;
    while (buffers->cnt) free(h2o_mem_alloc_recycle(buffers, 1));
    for (int i = 0; i < PAGES_KEPT; i++) {
        h2o_mem_pool_t pool;
        h2o_mem_init_pool(&pool);
        h2o_mem_alloc_pool(&pool, 1);
        free(pool.chunks);
    }
}

#endif
