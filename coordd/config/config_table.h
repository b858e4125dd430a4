/* The table of the settings of `coordd serve`. The parser (config.c) and `coordd serve --help` are derived
 * from it. */
#ifndef COORDD_CONFIG_TABLE_H
#define COORDD_CONFIG_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum config_kind {
    CONFIG_LIST,     /* a comma-separated list; repeating the flag adds to it */
    CONFIG_NAME,     /* a node name */
    CONFIG_PATH,     /* a file or directory */
    CONFIG_ADDRESS,  /* an address, URL, version or label, which config_can_serve checks */
    CONFIG_PORT,     /* a local HOST:PORT */
    CONFIG_PORTS,    /* peer addresses; a bad port is only a warning, because the node may not need them */
    CONFIG_HOSTS,    /* values of the Host header */
    CONFIG_CHOICE,   /* one of the words in `value` */
    CONFIG_SWITCH,   /* a bool; the flag without a value means true */
    CONFIG_NUMBER,   /* a uint64_t */
    CONFIG_DURATION, /* a uint64_t in milliseconds */
};

struct config_row { // NOLINT(clang-analyzer-optin.performance.Padding): ordered for readers
    const char *name;
    enum config_kind kind;
    size_t offset;       /* the offset of the value in struct config */
    const char *value;   /* the placeholder in the help; for CONFIG_CHOICE, the choices as "a|b|c" */
    const char *initial; /* the default value, or NULL */
    const char *unset;   /* if there is no default value, what applies instead; NULL means "none" */
    uint64_t min, max;   /* the range of a number or duration */
    const char *too_low; /* advice for a number below the range, or NULL */
    bool common;         /* The help begins with these settings. */
    bool reloaded;       /* SIGHUP applies a new value. */
    bool file_reloaded;  /* SIGHUP reads the file again, but a new path needs a restart. */
    const char *about;
};

enum { CONFIG_ROWS_MAX = 64 };
extern const struct config_row config_rows[];
extern const size_t config_row_count;

/* Prints the usage of `coordd serve`, and the description, default, range and variable of every setting. */
void config_help(void);

#endif
