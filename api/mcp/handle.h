/* Handles: session IDs and idempotency keys that coordd has issued. A handle is random, so no two clients
 * get the same one. It ends with a checksum, so that any node can tell it from a string that a model has
 * invented, without storing anything. The checksum is no signature: a client that forges a handle only gives
 * up its own protection. */
#ifndef COORDD_API_MCP_HANDLE_H
#define COORDD_API_MCP_HANDLE_H

#include "base/arena.h"

enum { HANDLE_SIZE = 40, HANDLE_DIGEST_SIZE = 16 };

void handle_create(char text[static HANDLE_SIZE + 1]);
bool handle_is_valid(struct slice text);

/* Returns HANDLE_DIGEST_SIZE bytes of the SHA-256 of the text. */
struct slice handle_digest(struct slice text, struct arena *arena);

#endif
