/* Chooses the congestion control of a link.
 *
 * CUBIC, the default of Linux, takes every lost packet for congestion. With a round trip of 150 ms and 1% loss, it sends
 * about 1 Mbit/s on any link. A link that is held back in this way changes to BBR, if the kernel offers that to the
 * process. Other links keep their algorithm, because BBR regularly pauses a busy connection to measure its round trip. */
#ifndef COORDD_PEER_CONGESTION_H
#define COORDD_PEER_CONGESTION_H

#include "coordd/peers/peer_link.h"

void peer_congestion_tend(struct peer_link *link, uint64_t now_ms);

#endif
