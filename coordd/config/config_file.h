/* Parses a --config file, which consists of `key = value` lines. The parser accepts files as editors,
 * Windows and spreadsheets save them.
 *
 * A `#` at the start of a line or after a blank begins a comment. A value in "..." or '...' is taken
 * literally. Typographic quotes and invisible spaces around a value are removed. A malformed line is an
 * error that gives the line number. */
#ifndef COORDD_CONFIG_FILE_H
#define COORDD_CONFIG_FILE_H

#include "base/arena.h"
#include "base/chain.h"

struct config_line {
    CHAIN_LINK(config_line) link;
    unsigned number;
    const char *key, *value;
    /* Everything after the equals sign, which the first release (cluster feature level 1) used as the
     * value. */
    const char *whole;
};

/* Sets *lines to the settings in file order, allocated in `arena`, or to NULL if there are none. On
 * failure, returns false with one line for the operator in `error`. */
bool config_file_read(const char *path, struct arena *arena, const struct config_line **lines, char *error,
                      size_t error_size);

#endif
