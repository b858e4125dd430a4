#include "coordd/cli/help.h"

#include "base/slice.h"

enum { TERM_INDENT = 2, DESCRIPTION_COLUMN = 29 };

/* Prints words from `column` on, and indents each further line by `indent`. */
static void wrap(FILE *out, struct slice text, size_t column, size_t indent)
{
    for (bool first = true; text.size;) {
        size_t size = 0;
        while (size < text.size && text.data[size] != ' ' && text.data[size] != '\n') size++;
        if (size && !first && column + 1 + size > HELP_WIDTH) {
            fprintf(out, "\n%*s", (int)indent, "");
            column = indent;
        } else if (size && !first) {
            fputc(' ', out);
            column++;
        }
        fwrite(text.data, 1, size, out);
        column += size;
        first = first && !size;
        text = slice_skip(text, size + (size < text.size));
    }
    fputc('\n', out);
}

static void write_row(FILE *out, struct slice term, struct slice description)
{
    size_t column = TERM_INDENT + term.size;
    size_t start = column + 2 > DESCRIPTION_COLUMN ? column + 2 : DESCRIPTION_COLUMN;
    fprintf(out, "%*s%.*s%*s", TERM_INDENT, "", SLICE_ARGS(term), (int)(start - column), "");
    wrap(out, description, start, DESCRIPTION_COLUMN);
}

void help_row(FILE *out, const char *term, const char *description)
{
    write_row(out, slice_text(term), slice_text(description));
}

static bool is_prose(const char *line)
{
    return *line && *line != ' ' && *line != '\n' && line[strcspn(line, "\t\n")] != '\t';
}

void help_text(FILE *out, const char *text)
{
    while (*text) {
        size_t size = strcspn(text, "\n");
        while (is_prose(text) && text[size] && !strchr(".:", text[size - 1]) && is_prose(text + size + 1))
            size += 1 + strcspn(text + size + 1, "\n");
        struct slice line = slice_of(text, size);
        if (memchr(text, '\t', size)) {
            struct slice term = slice_take_until(&line, '\t');
            write_row(out, term, line);
        } else if (*text == ' ') {
            fprintf(out, "%.*s\n", SLICE_ARGS(line));
        } else {
            wrap(out, line, 0, 0);
        }
        text += size + (text[size] != 0);
    }
}
