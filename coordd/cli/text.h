/* Converts the arbitrary output of a command into a string that JSON can hold. */
#ifndef COORDD_CLI_TEXT_H
#define COORDD_CLI_TEXT_H

#include "base/buffer.h"

/* Appends as much of `text` as fits in a JSON string of `max` bytes, counting quotes and escapes. NUL and
 * bytes that are not valid UTF-8 become U+FFFD. Returns true if nothing was replaced or truncated. */
bool text_fit(struct buffer *out, struct slice text, size_t max);
/* Appends `text` with a question mark for each invalid byte and for each control character other than a line
 * break or a tab. The size stays the same. */
void text_add_printable(struct buffer *out, struct slice text);

#endif
