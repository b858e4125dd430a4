/* A JSON or YAML file as a tree whose values have their line numbers and their JSON text. */
#ifndef COORDD_CLI_SETTINGS_DOCUMENT_H
#define COORDD_CLI_SETTINGS_DOCUMENT_H

#include "base/json_read.h"
#include "coordd/cli/cli_args.h"

enum { DOCUMENT_MAX = 256 * 1024 * 1024 };

struct document_value {
    struct slice key;  /* Its name in the enclosing map. */
    struct slice json; /* Never empty. Numbers stay as they were written. */
    size_t line;
    struct document_value *first, *next; /* Its first child, and its next sibling. */
    /* The first scalar in this value that YAML parsers disagree about, such as `no` or `010`, or NULL. `json` has
     * it as a string. */
    const struct document_value *ambiguous;
};

struct document {
    const struct cli_args *args;
    const char *name;
    struct arena *arena;
    /* The first YAML document, whose siblings are the others. NULL if the file is empty. */
    struct document_value *root;
};

/* Reads the file as UTF-8, or prints an error and returns false. */
bool document_read(const struct document *document, struct slice *text);
/* These set `root`, or print an error and return false. */
bool document_parse(struct document *document, struct slice text);
bool document_parse_yaml(struct document *document, struct slice utf8);

/* Prints a message after "FILE:LINE: ", and returns false. */
bool document_report(const struct document *document, size_t line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
size_t document_line_at(struct slice text, size_t offset);

static inline bool document_is_map(const struct document_value *value)
{
    return value->json.data[0] == '{';
}

static inline bool document_is_null(const struct document_value *value)
{
    return value->json.data[0] == 'n';
}

#endif
