/* See peer_congestion.h. */
#include "coordd/peers/peer_congestion.h"

#include <h2o.h>
#include <linux/tcp.h>

enum { CHECK_MS = 250, RETRY_MS = 10000, DISTANT_US = 20000, SMALL_WINDOW_PACKETS = 64, ALGORITHM_SIZE = 16 };

static bool is_limited_by_loss(int socket)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    return getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_notsent_bytes &&
           info.tcpi_total_retrans && info.tcpi_min_rtt >= DISTANT_US &&
           info.tcpi_snd_ssthresh < SMALL_WINDOW_PACKETS;
}

void peer_congestion_tend(struct peer_link *link, uint64_t now_ms)
{
    if (now_ms < link->congestion_check_ms || !peer_link_up(link)) return;
    link->congestion_check_ms = now_ms + CHECK_MS;
    int socket = h2o_socket_get_fd(link->socket);
    if (!is_limited_by_loss(socket)) return;
    link->congestion_check_ms = UINT64_MAX;
    char algorithm[ALGORITHM_SIZE + 1] = "";
    getsockopt(socket, IPPROTO_TCP, TCP_CONGESTION, algorithm, &(socklen_t){ALGORITHM_SIZE});
    /* The operator may load the module later. A failure can include the kernel's search for it, so retries are rare. */
    if (strcmp(algorithm, "cubic") == 0 &&
        setsockopt(socket, IPPROTO_TCP, TCP_CONGESTION, "bbr", sizeof "bbr"))
        link->congestion_check_ms = now_ms + RETRY_MS;
}
