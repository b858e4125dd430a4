/* Decodes text files. A file is UTF-16 if it starts with that byte order mark, and UTF-8 otherwise.
 * Decoding keeps the mark (see utf8_skip_bom), and does not validate UTF-8. */
#ifndef COORDD_BASE_ENCODING_H
#define COORDD_BASE_ENCODING_H

#include "base/buffer.h"

enum encoding { ENCODING_UTF8 = 1, ENCODING_UTF16_LE, ENCODING_UTF16_BE };

/* The largest UTF-8 form of `size` bytes of UTF-16. */
#define ENCODING_DECODED_MAX(size) ((size_t)(size) / 2 * 3)

enum encoding encoding_of(struct slice file);
/* Consumes UTF-16 up to the first incomplete or invalid character, and returns the size of its UTF-8 form.
 * It leaves no other copy of the text, which may be a secret. */
size_t encoding_decode_utf16(enum encoding encoding, struct slice *input, uint8_t *out);

/* Returns why the file is not text, or NULL. It reads two bytes, or four if they start with a mark. */
const char *encoding_fault_at_start(struct slice file);
/* Returns why encoding_decode_utf16 has left this input, or NULL if nothing is wrong so far. */
const char *encoding_fault_in_rest(struct slice rest, bool ends_file);

/* Converts a whole file to UTF-8. Returns why that is impossible, or NULL. */
const char *encoding_convert(struct buffer *content);

#endif
