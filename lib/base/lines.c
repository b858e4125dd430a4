#include "base/lines.h"

#include "base/json.h"
#include "base/min_max.h"

#include <stdio.h>

enum {
    DECODE_BYTES = 64 << 10,
    MARK_AND_CR_BYTES = 4 /* What a line can have in addition to its text, before its LF. */
};

/* --- decoding --- */

/* Returns false if it needs more input. A slow producer's first line is never delayed. */
static bool read_start(struct lines *lines)
{
    enum encoding encoding = encoding_of(lines->input);
    size_t needed = encoding == ENCODING_UTF8 ? 2 : 4;
    if (!lines->ended && lines->input.size < needed && !slice_is(lines->input, "\n")) return false;
    lines->encoding = encoding;
    lines->fault = encoding_fault_at_start(lines->input);
    return true;
}

/* Moves a part of the input to `decoded`, and returns whether that has grown. */
static bool decode(struct lines *lines)
{
    if ((!lines->encoding && !read_start(lines)) || lines->fault || !lines->input.size) return false;
    struct slice part = slice_of(lines->input.data, lesser(lines->input.size, DECODE_BYTES)), rest = {0};
    if (lines->encoding == ENCODING_UTF8) {
        buffer_add_slice(&lines->decoded, part);
    } else {
        uint8_t *out = buffer_reserve(&lines->decoded, ENCODING_DECODED_MAX(DECODE_BYTES));
        rest = part;
        lines->decoded.size += encoding_decode_utf16(lines->encoding, &rest, out);
        lines->fault = encoding_fault_in_rest(rest, lines->ended && part.size == lines->input.size);
    }
    lines->input = slice_skip(lines->input, part.size - rest.size);
    return rest.size < part.size;
}

static void keep_last(struct buffer *buffer, size_t size)
{
    if (size && size < buffer->size) memmove(buffer->data, buffer->data + buffer->size - size, size);
    buffer->size = size;
}

void lines_add(struct lines *lines, struct slice part)
{
    keep_last(&lines->added, lines->input.size);
    buffer_add_slice(&lines->added, part);
    lines->input = buffer_slice(&lines->added);
    lines->ended = !part.size;
}

/* --- splitting --- */

/* Advances `scanned` to the next line end, and returns whether there is one. */
static bool find_end(struct lines *lines)
{
    for (; lines->scanned < lines->decoded.size; lines->scanned++) {
        uint8_t byte = lines->decoded.data[lines->scanned];
        bool completes_crlf = lines->after_cr && byte == '\n';
        lines->after_cr = false;
        if (completes_crlf)
            lines->start++;
        else if (byte == '\n' || (byte == '\r' && (lines->structured || lines->cr_only)))
            return true;
    }
    return false;
}

/* Decodes until it finds a line end, the input runs out, or the line is too long. */
static bool read_to_end(struct lines *lines)
{
    while (!find_end(lines)) {
        lines->scanned -= lines->start;
        lines->start = 0;
        keep_last(&lines->decoded, lines->scanned);
        if (lines->scanned > lines->max + MARK_AND_CR_BYTES || !decode(lines)) return false;
    }
    return true;
}

bool lines_next(struct lines *lines)
{
    if (*lines->error) return false;
    lines->terminated = read_to_end(lines);
    if (!lines->terminated) {
        if (!lines->ended && !lines->fault && lines->scanned <= lines->max + MARK_AND_CR_BYTES) return false;
        if (!lines->number) { /* The file has no LF within the reach of a line. */
            lines->cr_only = true;
            lines->scanned = 0;
            lines->terminated = find_end(lines);
        }
    }
    struct slice text = {0};
    if (lines->scanned) text = slice_of(lines->decoded.data + lines->start, lines->scanned - lines->start);
    text = utf8_skip_bom(text);
    if (!lines->terminated && !text.size && !lines->fault) return false;
    if (text.size && text.data[text.size - 1] == '\r') text.size--;
    lines->text = text;
    lines->number++;
    if (lines->terminated) lines->after_cr = lines->decoded.data[lines->scanned++] == '\r';
    lines->start = lines->scanned;
    if (text.size > lines->max)
        snprintf(lines->error, sizeof lines->error, "the line is too long; the limit is %zu bytes",
                 lines->max);
    else if (!lines->terminated && lines->fault)
        snprintf(lines->error, sizeof lines->error, "%s", lines->fault);
    return !*lines->error;
}

void lines_free(struct lines *lines)
{
    buffer_free(&lines->added);
    buffer_free(&lines->decoded);
}
