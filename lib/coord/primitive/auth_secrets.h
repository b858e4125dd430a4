/* The secrets of an access token across rotations (token_row in access.h).
 *
 * The last secret in the list is the current one. An older secret is valid until its grace period ends, and
 * is then retired by a timer. Retired secrets keep their KEY_CREDENTIAL rows, because a request that is still
 * in flight may name one. The first secret is kept permanently, because stored callers name it.
 *
 * The `tag` of the timer is the token's name and a zero byte. The name alone is the timer of its expiry. */
#ifndef COORDD_COORD_PRIMITIVE_AUTH_SECRETS_H
#define COORDD_COORD_PRIMITIVE_AUTH_SECRETS_H

#include "coord/access.h"

/* Makes `digest` the current secret. All older secrets end within `grace_ms`. The caller stores the row.
 * Returns an empty string, or the reason why nothing was changed. */
struct slice secrets_rotate(struct apply *apply, struct slice name, struct token_row *row,
                            struct slice digest, uint64_t grace_ms);
/* When the last old secret stops being valid; 0 if none is valid. */
uint64_t secrets_grace_end_ms(const struct token_row *row);
/* Ends grace periods. Returns false if the timer is not one of this file. */
bool secrets_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
/* Deletes the credentials and the timer of a token that is being revoked. */
void secrets_delete(struct apply *apply, struct slice name, const struct token_row *row);
/* Aborts unless every secret leads to the token, and returns how many there are. */
size_t secrets_check(struct rows *rows, struct slice name, const struct token_row *row);

#endif
