/* Evaluates the `needs` of a field: what the other fields of its record must be for it to take effect.
 *
 * They are terms that are separated by spaces. "rate" holds if that field is not zero or empty, and "misfire=all" if
 * it has that choice. One of these terms must hold. In addition, no term that follows a "!" may hold.
 *
 * Only a request's front end checks them (api/call/doubt.h), so log entries and stored actions keep their meaning. */
#ifndef COORDD_COORD_CODEC_NEEDS_H
#define COORDD_COORD_CODEC_NEEDS_H

#include "coord/codec/record.h"

/* Returns an empty string if the needs are met, and otherwise a phrase such as "with id" or "without cron". */
struct slice needs_unmet(const struct record *record, const struct field *field, const void *data,
                         struct arena *arena);
/* Returns the fields that the needs name, as one bit for each position in the table. */
uint64_t needs_companions(const struct record *record, const struct field *field);
/* A field's default has no needs. */
bool needs_is_default(const struct field *field, const void *data);
/* If the field would have no effect, this completes a sentence that begins with its name. Otherwise, and for its
 * default, it returns an empty string. */
struct slice needs_complaint(const struct record *record, const struct field *field, const void *data,
                             struct arena *arena);

#endif
