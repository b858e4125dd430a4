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
static bool detect(struct lines *lines)
{
    uint8_t head[4] = {1, 1, 1, 1};
    size_t size = lesser(lines->input.size, sizeof head);
    if (size) memcpy(head, lines->input.data, size);
    bool little = (head[0] == 0xff && head[1] == 0xfe) || (lines->structured && !head[1]);
    bool big = (head[0] == 0xfe && head[1] == 0xff) || (lines->structured && !head[0]);
    bool is_empty_line = head[0] == '\n' && !lines->structured;
    if (!lines->ended && size < (little || big ? sizeof head : 2) && !is_empty_line) return false;
    if (head[0] == 0x1f && head[1] == 0x8b)
        lines->fault = "the file is compressed; decompress it with gunzip";
    else if ((!head[0] && !head[1]) || ((little || big) && !head[2] && !head[3]))
        lines->fault = "the file is binary or UTF-32; save it as UTF-8";
    lines->encoding = big ? LINES_UTF16_BE : LINES_UTF8;
    if (little) lines->encoding = LINES_UTF16_LE;
    return true;
}

static unsigned unit_at(const struct lines *lines, size_t at)
{
    bool little = lines->encoding == LINES_UTF16_LE;
    return (unsigned)lines->input.data[at + little] << 8 | lines->input.data[at + !little];
}

/* Returns false if the next UTF-16 character is incomplete or invalid. */
static bool decode_character(struct lines *lines)
{
    static const uint8_t leading[] = {0, 0xc0, 0xe0, 0xf0};
    unsigned code = lines->input.size >= 2 ? unit_at(lines, 0) : 0;
    size_t size = code >= 0xd800 && code < 0xe000 ? 4 : 2;
    if (lines->input.size < size) {
        if (lines->ended && lines->input.size) lines->fault = "the file ends within a UTF-16 character";
        return false;
    }
    if (size == 4) {
        unsigned low = unit_at(lines, 2);
        if (code >= 0xdc00 || low < 0xdc00 || low >= 0xe000) {
            lines->fault = "the line has an unpaired UTF-16 surrogate";
            return false;
        }
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    int following = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    buffer_add_byte(&lines->decoded, (uint8_t)(leading[following] | code >> 6 * following));
    while (following--) buffer_add_byte(&lines->decoded, (uint8_t)(0x80 | (code >> 6 * following & 0x3f)));
    lines->input = slice_skip(lines->input, size);
    return true;
}

/* Moves a part of the input to `decoded`, and returns whether that has grown. */
static bool decode(struct lines *lines)
{
    if ((!lines->encoding && !detect(lines)) || lines->fault || !lines->input.size) return false;
    size_t before = lines->decoded.size;
    if (lines->encoding == LINES_UTF8) {
        size_t size = lesser(lines->input.size, DECODE_BYTES);
        buffer_add(&lines->decoded, lines->input.data, size);
        lines->input = slice_skip(lines->input, size);
    } else {
        while (lines->decoded.size - before < DECODE_BYTES && decode_character(lines)) continue;
    }
    return lines->decoded.size > before;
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

void lines_convert(struct buffer *content)
{
    struct lines lines = {.structured = true, .input = buffer_slice(content), .ended = true};
    detect(&lines);
    while (lines.encoding != LINES_UTF8 && decode(&lines)) continue;
    if (lines.encoding != LINES_UTF8 && !lines.fault) {
        content->size = 0;
        buffer_add_slice(content, buffer_slice(&lines.decoded));
    }
    lines_free(&lines);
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
