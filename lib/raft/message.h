/* Encodes and decodes Raft messages, without any I/O. Framing, checksums and authentication belong to the
 * peer connection (coordd/peers/peers.h). */
#ifndef COORDD_RAFT_MESSAGE_H
#define COORDD_RAFT_MESSAGE_H

#include "base/arena.h"
#include "base/buffer.h"
#include "raft/raft.h"

void raft_message_encode(const struct raft_message *message, struct buffer *out);
/* Returns false for any input that raft_message_encode cannot produce. Payloads point into `from`, and the
 * array of entries is allocated in the arena. */
bool raft_message_decode(struct slice from, struct arena *arena, struct raft_message *message);

#endif
