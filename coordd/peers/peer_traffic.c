/* Counts the reconnections, restarts and packets of each peer. See peers_traffic. */
#include "coordd/peers/peers_internal.h"

#include "base/check.h"
#include "base/min_max.h"

#include <h2o.h>
#include <linux/tcp.h>

static bool is_member(const struct peers *peers, uint64_t node)
{
    for (size_t i = 0; i < peers->world.member_count; i++)
        if (peers->members[i].node == node) return true;
    return false;
}

/* A new node takes the slot of the non-member that connected longest ago. */
static struct peer_history *history_of(struct peers *peers, uint64_t node)
{
    struct peer_history *oldest = NULL;
    for (size_t i = 0; i < HISTORIES_MAX; i++) {
        struct peer_history *each = &peers->histories[i];
        if (each->node == node) return each;
        if (!is_member(peers, each->node) && (!oldest || each->serial < oldest->serial)) oldest = each;
    }
    CHECK(oldest);
    *oldest = (struct peer_history){.node = node};
    return oldest;
}

void peer_traffic_link_up(struct peers *peers, const struct peer_link *link)
{
    const struct peer_greeting *theirs = &link->session.theirs;
    if (!theirs->cluster || !peers->identity.cluster) return; /* Joining a cluster replaces all links. */
    struct peer_history *history = history_of(peers, theirs->from);
    if (history->serial && history->process != theirs->process) {
        history->traffic.restarts++;
        history->dialled = history->accepted = 0;
    }
    history->process = theirs->process;
    history->serial = link->serial;
    /* An interruption usually replaces the links of both directions, and counts once. */
    uint64_t *same = link->session.dials ? &history->dialled : &history->accepted;
    if (*same && *same == larger(history->dialled, history->accepted)) {
        history->traffic.reconnections++;
        ++*same;
    } else {
        *same = larger(1, larger(history->dialled, history->accepted));
    }
}

static void add_packets(struct peer_traffic *traffic, const struct peer_link *link)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    if (getsockopt(h2o_socket_get_fd(link->socket), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return;
    traffic->delivered_bytes += info.tcpi_bytes_acked;
    traffic->sent_packets += info.tcpi_data_segs_out;
    traffic->retransmissions += info.tcpi_total_retrans;
}

void peer_traffic_link_ended(struct peers *peers, const struct peer_link *link)
{
    if (link->serial) add_packets(&history_of(peers, link->session.theirs.from)->traffic, link);
}

struct peer_traffic peers_traffic(const struct peers *peers, uint64_t node)
{
    struct peer_traffic traffic = {0};
    for (size_t i = 0; i < HISTORIES_MAX; i++)
        if (peers->histories[i].node == node) traffic = peers->histories[i].traffic;
    for (size_t i = 0; i < peers->link_count; i++) {
        const struct peer_link *link = peers->links[i];
        if (!link->serial || link->session.theirs.from != node) continue;
        add_packets(&traffic, link);
        if (peer_link_up(link)) traffic.queued_bytes += peer_link_queued_bytes(link);
    }
    return traffic;
}
