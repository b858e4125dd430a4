#include "base/encoding.h"

#include "base/min_max.h"

#include <unistr.h>

enum { CHARACTER_BYTES_MAX = 4 }; /* in both UTF-8 and UTF-16 */

enum encoding encoding_of(struct slice file)
{
    if (slice_starts_with(file, SLICE("\xff\xfe"))) return ENCODING_UTF16_LE;
    return slice_starts_with(file, SLICE("\xfe\xff")) ? ENCODING_UTF16_BE : ENCODING_UTF8;
}

size_t encoding_decode_utf16(enum encoding encoding, struct slice *input, uint8_t *out)
{
    size_t size = 0, high = encoding == ENCODING_UTF16_LE;
    while (input->size >= 2) {
        uint16_t units[2];
        size_t count = lesser(input->size / 2, 2);
        for (size_t i = 0; i < count; i++)
            units[i] = (uint16_t)(input->data[2 * i + high] << 8 | input->data[2 * i + !high]);
        ucs4_t character;
        int used = u16_mbtoucr(&character, units, count);
        if (used < 0) break;
        size += (size_t)u8_uctomb(out + size, character, CHARACTER_BYTES_MAX);
        *input = slice_skip(*input, 2 * (size_t)used);
    }
    return size;
}

const char *encoding_fault_at_start(struct slice file)
{
    if (slice_starts_with(file, SLICE("\x1f\x8b")))
        return "the file is compressed; decompress it with gunzip";
    if (slice_starts_with(file, SLICE("\xff\xfe\0\0")) ||
        (file.size && memchr(file.data, 0, lesser(file.size, 2))))
        return "the file is binary, UTF-32, or UTF-16 without a byte order mark; save it as UTF-8";
    return NULL;
}

const char *encoding_fault_in_rest(struct slice rest, bool ends_file)
{
    if (rest.size >= CHARACTER_BYTES_MAX) return "the text has an unpaired UTF-16 surrogate";
    return rest.size && ends_file ? "the file ends within a UTF-16 character" : NULL;
}

const char *encoding_convert(struct buffer *content)
{
    struct slice rest = buffer_slice(content);
    const char *fault = encoding_fault_at_start(rest);
    enum encoding encoding = encoding_of(rest);
    if (fault || encoding == ENCODING_UTF8) return fault;
    struct buffer text = {0};
    uint8_t *out = buffer_reserve(&text, ENCODING_DECODED_MAX(rest.size));
    text.size = encoding_decode_utf16(encoding, &rest, out);
    fault = encoding_fault_in_rest(rest, true);
    buffer_free(content);
    *content = text;
    return fault;
}
