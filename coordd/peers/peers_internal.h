/* What the files of the peer links share: the links themselves, and whom to dial. */
#ifndef COORDD_PEERS_INTERNAL_H
#define COORDD_PEERS_INTERNAL_H

#include "base/arena.h"
#include "coordd/file_watch.h"
#include "coordd/peers/peer_link.h"
#include "coordd/peers/peer_resolve.h"
#include "coordd/peers/peers.h"

#include <stdatomic.h>

enum {
    LINKS_MAX = 256,
    STRANGERS_MAX = 64, /* accepted connections that have not proved yet who they are */
    MEMBERS_MAX = RAFT_MEMBERS_MAX
};

/* The secrets of both files, each also in the form in which version 0.1.0 reads that file. */
struct peer_secrets {
    struct secret list[4];
    size_t count;
};

struct peer_keys {
    /* In use by the node thread: */
    struct peer_secrets secrets;
    struct peer_tls tls; /* its contexts are NULL without certificates */
    uint64_t warned_ms;  /* when the expiry was last checked; 0: never */

    /* Passed from the thread that reloads to the node thread: */
    struct peer_secrets *_Atomic newer_secrets;
    struct peer_tls *_Atomic newer_tls;
    atomic_bool trusts_client_ca; /* client certificates pass the TLS handshake, and there is no secret */

    /* In use by the thread that reloads: */
    struct file_watch watch;
    SSL_CTX *latest;           /* the context that was read last */
    bool requires_both_usages; /* a certificate without serverAuth or clientAuth is an error, not a warning */
};

struct target {
    uint64_t node; /* 0: whoever answers */
    char address[160];
    struct peer_link *link;
    struct peer_lookup *lookup;
    uint64_t lookup_began_ms;
    struct peer_addresses found;
    size_t tried;  /* of the addresses that were found last */
    size_t secret; /* which secret to try; it advances when the other side rejects one */
    uint64_t dial_at_ms, backoff_ms, changed_ms;
    char error[128];
    bool twin, foreign; /* see struct peer_link_state */
    /* Of the node, when it was linked last by whatever target; zeroes: never, or it is gone since. */
    uint64_t process;
    char reached[64]; /* the numeric address at which it was dialled */
};

struct peers {
    struct peers_settings settings;
    struct peers_identity identity;
    char name[RAFT_NAME_SIZE], listen[160], advertise[160];
    struct peer_keys keys;
    struct peers_member members[MEMBERS_MAX];
    struct peer_world world;
    int listen_fd;
    unsigned port;
    struct st_h2o_evloop_t *loop;
    struct st_h2o_socket_t *listener, *waker, *finder;
    int found_fd; /* an eventfd: a name was looked up; negative: no loop yet */
    bool woken;
    uint64_t looked_ms;       /* when this thread last cared for the links */
    uint64_t accept_again_ms; /* 0: accepting */
    struct peer_link *links[LINKS_MAX];
    size_t link_count;
    struct target targets[PEERS_TARGETS_MAX];
    size_t target_count;
    struct arena inbox, taken;
    struct peer_frame *frames, **frames_end;
    uint64_t complained_ms, uncomplained;
};

static inline const struct peer_tls *peers_tls(const struct peers *peers)
{
    return peers->keys.tls.server ? &peers->keys.tls : NULL;
}

/* peers_open.c: what can be done and fail before there is a loop. */
bool peers_prepare(struct peers *peers, char *error, size_t error_size);

/* peer_keys.c */
bool peer_keys_open(struct peers *peers, char *error, size_t error_size);
void peer_keys_close(struct peer_keys *keys);
/* Starts to use reloaded secrets and certificates, and warns before the certificate expires. */
void peers_keys_tick(struct peers *peers, uint64_t now_ms);

/* peer_target.c */
void target_drop(struct target *target);
/* Looks its name up, dials, as far as it is time; when to ask again. */
uint64_t target_tend(struct peers *peers, struct target *target, uint64_t now_ms);
void target_up(struct peers *peers, struct peer_link *link);
/* A link is up, whoever made it. True: the process to which the last one led has ended. */
bool target_met(struct peers *peers, const struct peer_link *link);
/* Its link is over. False: it is no target's. */
bool target_down(struct peers *peers, struct peer_link *link);

/* peers.c */
void peers_need_loop(struct peers *peers);
void peers_gone(struct peers *peers, uint64_t node); /* its process has ended */

#endif
