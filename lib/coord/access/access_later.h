/* Access checks for work that happens after its request was admitted: waits, provisional grants, on_expire
 * actions, schedules, dead-letter queues, group members and streams. Each stores its caller, and
 * access_identity resolves that caller again when the work is due.
 *
 * Row: KEY_WAIT, entry index, 'r' -> primitive code, the caller and the rights that its request needs. */
#ifndef COORDD_COORD_ACCESS_LATER_H
#define COORDD_COORD_ACCESS_LATER_H

#include "coord/access/access.h"

/* Returns apply->caller in the form to store, or NULL if there is none. A token is stored by its first
 * digest, which stays valid across any number of rotations. */
const struct caller *access_caller_to_store(struct apply *apply);
/* The same without the address, request id and reason, which only the journal needs. */
const struct caller *access_credential_to_store(struct apply *apply);
/* Returns a copy of the caller that is marked as stored, or NULL for NULL. */
const struct caller *access_stored_caller(struct arena *arena, const struct caller *caller);

/* Returns 0 if the stored caller has the right on all `paths` (struct slice) now, and otherwise
 * OUTCOME_UNAUTHENTICATED or OUTCOME_FORBIDDEN. The caller of the current entry is not affected. */
enum outcome access_recheck(struct apply *apply, const struct caller *caller, enum may may,
                            struct list paths);

/* The request of this entry was checked and now begins to wait. */
void access_wait_begins(struct apply *apply);
void access_wait_ends(struct apply *apply, uint64_t request);
/* Returns 0 if the waiting request of that entry still has the rights that it needs, as access_recheck does.
 */
enum outcome access_wait_refusal(struct apply *apply, uint64_t request);
/* Returns the caller and the rights of a request that waits, or whose wait has ended in this entry, in the
 * form that a provisional grant stores. The result is empty if the request was not checked. */
struct slice access_wait_rights(struct apply *apply, uint64_t request);
/* The same as access_wait_refusal, for a result of access_wait_rights. */
enum outcome access_rights_refusal(struct apply *apply, uint64_t request, struct slice encoded);
/* Replaces an error response to that request with the refusal. Errors such as a timeout describe the object,
 * and a caller that has lost its rights must not learn the current state from them. */
void access_wait_conceal(struct apply *apply, uint64_t request, enum outcome refusal);

#endif
