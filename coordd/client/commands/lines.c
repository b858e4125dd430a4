#include "coordd/client/commands/lines.h"

#include <errno.h>

struct lines lines_open(FILE *file, long offset)
{
    struct lines lines = {.file = file};
    uint8_t head[4] = {1, 1, 1, 1};
    if (fseek(file, offset, SEEK_SET) || (fread(head, 1, sizeof head, file) < sizeof head && ferror(file)) ||
        fseek(file, offset, SEEK_SET))
        lines.error = strerror(errno);
    else if (head[0] == 0x1f && head[1] == 0x8b)
        lines.error = "the file is compressed; decompress it with gunzip";
    else if ((!head[0] && !head[1]) || (!head[2] && !head[3]))
        lines.error = "the file is binary or UTF-32; save it as UTF-8";
    else if ((head[0] == 0xff && head[1] == 0xfe) || !head[1])
        lines.encoding = LINES_UTF16_LE;
    else if ((head[0] == 0xfe && head[1] == 0xff) || !head[0])
        lines.encoding = LINES_UTF16_BE;
    return lines;
}

/* Returns the next code unit, or EOF. */
static int next_unit(struct lines *lines)
{
    int first = getc_unlocked(lines->file);
    if (lines->encoding == LINES_UTF8 || first == EOF) return first;
    int second = getc_unlocked(lines->file);
    if (second != EOF) return lines->encoding == LINES_UTF16_LE ? second << 8 | first : first << 8 | second;
    lines->error = "the file ends within a UTF-16 character";
    return EOF;
}

/* Appends the UTF-16 character that starts with this code unit, which is not ASCII. */
static void add_character(struct lines *lines, int code)
{
    if (code >= 0xd800 && code < 0xe000) {
        int low = next_unit(lines);
        if (code >= 0xdc00 || low < 0xdc00 || low >= 0xe000) {
            lines->error = "the line has an unpaired UTF-16 surrogate";
            return;
        }
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    static const uint8_t leading[] = {0, 0xc0, 0xe0, 0xf0};
    int following = 1 + (code >= 0x800) + (code >= 0x10000);
    buffer_add_byte(&lines->text, (uint8_t)(leading[following] | code >> 6 * following));
    while (following--) buffer_add_byte(&lines->text, (uint8_t)(0x80 | (code >> 6 * following & 0x3f)));
}

bool lines_next(struct lines *lines, size_t max)
{
    lines->text.size = 0;
    int unit = next_unit(lines);
    if (unit == '\n' && lines->after_cr) unit = next_unit(lines);
    bool found = unit != EOF;
    lines->number += found;
    for (; !lines->error && unit != EOF && unit != '\n' && unit != '\r'; unit = next_unit(lines)) {
        if (unit < 0x80 || lines->encoding == LINES_UTF8)
            buffer_add_byte(&lines->text, (uint8_t)unit);
        else
            add_character(lines, unit);
        if (lines->text.size > max) lines->error = "the line is too long";
    }
    lines->after_cr = unit == '\r';
    if (ferror(lines->file)) lines->error = strerror(errno);
    return found && !lines->error;
}
