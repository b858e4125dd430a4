/* The secrets of an access token across rotations (token_row in access.h).
 *
 * The last secret in the list is the current one. An older secret is valid until its grace period ends, and
 * is then retired by a timer. Retired secrets keep their KEY_CREDENTIAL rows, because a request that is still
 * in flight may name one. The first secret is kept permanently, because stored callers name it.
 *
 * The `tag` of the timer is the token's name and a zero byte. The name alone is the timer of its expiry. */
#ifndef COORDD_COORD_PRIMITIVE_AUTH_SECRETS_H
#define COORDD_COORD_PRIMITIVE_AUTH_SECRETS_H

#include "coord/access/access.h"

/* Makes `digest` the current secret. All older secrets end within `grace_ms`. The caller stores the row.
 * Returns an empty string, or the reason why nothing was changed. */
struct slice secrets_rotate(struct apply *apply, struct slice name, struct token_row *row,
                            struct slice digest, uint64_t grace_ms);
/* Returns when the last old secret stops being valid, or 0 if no old secret is valid. */
uint64_t secrets_grace_end_ms(const struct token_row *row);
/* Handles the timer that ends a grace period. Returns false if the tag belongs to a token's expiry timer. */
bool secrets_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
/* Deletes the credentials and the timer of a token that is being revoked. */
void secrets_delete(struct apply *apply, struct slice name, const struct token_row *row);
/* Aborts unless the credential row of every secret names the token. Returns the number of secrets. */
size_t secrets_check(struct rows *rows, struct slice name, const struct token_row *row);

#endif
