/* Decides whether a node is crowded, which means that its clients cannot all reconnect at the same moment
 * without delaying each other's renewals. */
#ifndef COORDD_API_SERVER_CROWD_H
#define COORDD_API_SERVER_CROWD_H

#include <stdbool.h>
#include <stdint.h>

struct api;
struct connection;

void crowd_add(struct connection *connection, bool secure);
void crowd_remove(const struct connection *connection);
/* Returns the time over which clients should spread their reconnections, or 0 if the node is not crowded.
 * Any thread may call this. */
uint64_t crowd_reconnect_ms(const struct api *api);
/* Records a batch of renewals, and returns true if it should wait for others (dispatcher_gather). */
bool crowd_note_renewals(struct connection *connection);

#endif
