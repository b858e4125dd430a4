/* The command line of a client: one table for each command, from which it is read and its help is written. */
#ifndef COORDD_CLIENT_CLI_ARGS_H
#define COORDD_CLIENT_CLI_ARGS_H

#include "coordd/client/client.h"

enum { OPERANDS_MAX = 64, OPTIONS_MAX = 12 };

/* Exit codes. A command that runs another passes its status on, so it has codes of its own. */
enum exit_code {
    EXIT_DONE = 0,
    EXIT_REJECTED = 1, /* an answer that says no */
    EXIT_USAGE = 2,
    EXIT_NO_RESPONSE = 3,  /* of any node */
    EXIT_LOST = 120,       /* what was held; the command was stopped */
    EXIT_UNRECORDED = 121, /* the command of `once` succeeded, but the cluster has not confirmed that */
    EXIT_TIMEOUT = 124,    /* --wait is over */
    EXIT_FAILED = 125,     /* wrong use, refused or no answer: nothing was run */
    EXIT_NOT_RUN = 126,    /* the command is there, but cannot be run */
    EXIT_NOT_FOUND = 127
};

struct option {
    const char *name;
    const char *value; /* what it is called in the help; NULL: a switch */
    const char *help;
    bool client_only; /* not a parameter of the request */
};

struct usage {
    const char *name;               /* of the command */
    const char *operands;           /* "NAME", as the help shows them */
    int min_operands, max_operands; /* operands */
    bool runs_command;              /* a command behind -- */
    bool json;                      /* has --json */
    const char *text;
    struct option options[OPTIONS_MAX];
};

struct cli_args {
    const struct usage *usage;
    struct cluster cluster;
    bool json;
    const char *operands[OPERANDS_MAX];
    int first_literal;               /* the first operand behind --, where no command is */
    const char *values[OPTIONS_MAX]; /* of usage->options; a switch: "true" */
    char **command;
};

/* False: there is nothing more to do than to return *status. */
bool cli_read(struct cli_args *args, const struct usage *usage, int argc, char **argv, int *status);
const char *cli_option(const struct cli_args *args, const char *name); /* NULL: not given */
/* In ms; `absent` when it is not given. False, and told, when it is no duration. */
bool cli_duration(const struct cli_args *args, const char *name, uint64_t default_ms, uint64_t *ms);
/* 0 when it is not given. False, and told, when it is no number above 0. */
bool cli_count(const struct cli_args *args, const char *name, unsigned long *count);
/* Shows that name in place of the arguments to who looks at the processes. They are copied, so a text that
 * was taken from them before is gone; the command, too. */
void cli_hide(struct cli_args *args, const char *name);
/* Tells the environment which cluster it is, and what to show there. */
void cli_export(struct cli_args *args);
/* Adds the options that are parameters to a target. */
void cli_parameters(const struct cli_args *args, struct buffer *target);
/* The option "fence", LOCK:TOKEN, as a request has it; NULL: it is not given. */
const char *cli_fence(const struct cli_args *args, struct buffer *fence);
/* What is in a file; "-": standard input. False, and told: it cannot be read, or has more than `max` bytes.
 */
bool cli_input(const struct cli_args *args, const char *file, size_t max, struct buffer *content);
/* Prints a value byte for byte; on a terminal it ends with a line break. */
void cli_value(const struct buffer *value);

/* A line on standard error that begins with the command's name. */
void cli_message(const struct cli_args *args, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same of an answer that is no success; returns the exit code. */
int cli_failed(const struct cli_args *args, const struct response *response);
/* client_open, or NULL, and told. */
struct client *cli_client(struct cli_args *args);

#endif
