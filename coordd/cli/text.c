#include "coordd/cli/text.h"

#include "base/json.h"

/* Returns the size in bytes of the first UTF-8 character of `text`, or 0 if it is invalid. */
static size_t character(struct slice text)
{
    for (size_t size = 1; size <= 4 && size <= text.size; size++)
        if (utf8_valid(slice_of(text.data, size))) return size;
    return 0;
}

static size_t json_size(struct slice character)
{
    uint8_t first = *character.data;
    if (first == '"' || first == '\\' || (first >= '\b' && first <= '\r' && first != '\v')) return 2;
    return first < 0x20 ? 6 : character.size;
}

bool text_fit(struct buffer *out, struct slice text, size_t max)
{
    size_t used = 2; /* the two quotes */
    bool same = true;
    while (text.size) {
        size_t size = character(text);
        struct slice next = size ? slice_of(text.data, size) : slice_text("\xef\xbf\xbd");
        used += json_size(next);
        if (used > max) return false;
        buffer_add_slice(out, next);
        text = slice_skip(text, size ? size : 1);
        same &= size > 0;
    }
    return same;
}

void text_add_printable(struct buffer *out, struct slice text)
{
    while (text.size) {
        size_t size = character(text);
        uint8_t first = *text.data;
        bool control = first == 0x7f || (first < 0x20 && first != '\n' && first != '\r' && first != '\t');
        buffer_add_slice(out, size && !control ? slice_of(text.data, size) : slice_text("?"));
        text = slice_skip(text, size ? size : 1);
    }
}
