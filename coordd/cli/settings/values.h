/* Single settings as JSON text. `field` is an argument of a PUT, and `view` is the response to the matching GET. */
#ifndef COORDD_CLI_SETTINGS_VALUES_H
#define COORDD_CLI_SETTINGS_VALUES_H

#include "coord/codec/record.h"

/* False for the object's name, for conditions and for hidden fields. */
bool value_is_setting(const struct field *field);
struct slice value_in_args(struct arena *arena, const struct field *field, const void *args);
struct slice value_in_view(struct arena *arena, const struct field *field, struct slice view);
struct slice value_default(struct arena *arena, const struct field *field);
/* Whether the view lists the setting among its `overrides`. */
bool value_is_override(struct arena *arena, const struct field *field, struct slice view);
/* Whether the view has a field that is true or a positive number. */
bool view_has(struct arena *arena, struct slice view, const char *name);
/* Whether a JSON array of strings, which may be an empty slice, has the name of the setting. */
bool value_is_listed(struct arena *arena, const struct field *field, struct slice names);
/* Ignores white space and the order of keys. */
bool values_equal(struct arena *arena, struct slice one, struct slice other);
/* Appends JSON that is safe for a terminal. A duration gets its unit. */
void value_write(const struct field *field, struct slice value, struct buffer *out);

#endif
