/* Keeps the key revision (kv_revision.h) watchable after the events of other objects have pushed it out of the history.
 *
 * Its events are copied, and `kept` in struct kv_space names the revision. As at a compacted revision of etcd, they have
 * no previous values. The copy is valid until the next change of keys leaves the history too.
 *
 * If the events cannot be copied, the key revision advances by one, to `skipped_to`. No key changed at that revision. */
#ifndef COORDD_COORD_PRIMITIVE_KV_KV_LAST_CHANGE_H
#define COORDD_COORD_PRIMITIVE_KV_KV_LAST_CHANGE_H

#include "coord/apply.h"

/* Returns true if an event cursor can read this revision's copy, and the history has all later changes of keys. */
bool kv_change_is_kept(struct rows *rows, uint64_t revision);
void kv_before_trim(struct apply *apply, uint64_t first, uint64_t last);
/* Advances a key revision whose events were dropped at an earlier level. */
void kv_skip_dropped_change(struct apply *apply);

#endif
