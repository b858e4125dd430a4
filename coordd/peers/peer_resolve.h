/* Resolves peer addresses. Each DNS lookup runs in a dedicated thread, so that an unresponsive name server
 * blocks nothing else. Numeric addresses need no thread. */
#ifndef COORDD_PEER_RESOLVE_H
#define COORDD_PEER_RESOLVE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

enum { PEER_ADDRESSES_MAX = 8 };

struct peer_addresses {
    struct sockaddr_storage list[PEER_ADDRESSES_MAX];
    socklen_t sizes[PEER_ADDRESSES_MAX];
    size_t count;
    char error[96]; /* the reason if count is 0 */
};

struct peer_lookup;

/* Resolves "HOST:PORT" or "[::1]:PORT" without DNS. Set `passive` for an address to listen on. Returns
 * true if `found` is final, because the address is numeric or malformed, and false if a lookup is needed. */
bool peer_resolve_now(const char *address, bool passive, struct peer_addresses *found);
/* Starts a lookup. `wake` is an eventfd that is signalled on completion, or negative for none. */
struct peer_lookup *peer_lookup_begin(const char *address, int wake);
bool peer_lookup_done(const struct peer_lookup *lookup);
/* Copies the result to `found` and frees the lookup. If the lookup is still running, its thread frees it
 * later. */
void peer_lookup_end(struct peer_lookup *lookup, struct peer_addresses *found);

#endif
