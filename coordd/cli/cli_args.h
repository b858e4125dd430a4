/* Command-line handling for the client commands. Each command has one `struct usage`, which drives both
 * its argument parsing and its help text. */
#ifndef COORDD_CLI_CLI_ARGS_H
#define COORDD_CLI_CLI_ARGS_H

#include "coordd/cli/http/client.h"

enum { OPERANDS_MAX = 64, OPTIONS_MAX = 24 };

/* Exit codes. A command that runs a child command exits with the child's status, so it reports its own
 * failures with the codes from 120 up. */
enum exit_code {
    EXIT_DONE = 0,
    EXIT_REJECTED = 1, /* the answer is no: a key does not exist, a lock is held, a condition is not met */
    EXIT_USAGE = 2,
    EXIT_NO_RESPONSE = 3,  /* no node was reached, or none could process the request */
    EXIT_DENIED = 4,       /* the access token is invalid, or no policy allows the request */
    EXIT_LOST = 120,       /* the grant was lost, and the command was stopped */
    EXIT_UNRECORDED = 121, /* the command of `once` succeeded, but the cluster has not confirmed that */
    EXIT_TIMEOUT = 124,    /* --wait has expired */
    EXIT_FAILED = 125,     /* usage error, rejection or no response; nothing was run */
    EXIT_NOT_RUN = 126,    /* the command exists but cannot be executed */
    EXIT_NOT_FOUND = 127
};

struct option {
    const char *name;
    /* The placeholder in the help, such as "DURATION". NULL means that the option takes no value.
     * If the placeholder ends with ",...", the option may be repeated, and its values are joined with commas.
     * If it ends with "..." alone, they are joined with line breaks. */
    const char *value;
    const char *help; /* ends with the default, if there is one: "(default: 15s)" */
    bool client_only; /* cli_parameters does not send it as a request parameter */
};

struct usage {
    const char *name;     /* the name of the command */
    const char *operands; /* as shown in the help, such as "NAME" */
    int min_operands, max_operands;
    bool runs_command;     /* a wrapper: a child command follows --, unless it is optional */
    bool optional_command; /* a child command may follow all operands and -- */
    bool json;             /* accepts --json */
    const char *text;      /* laid out by help_text */
    struct {
        const char *name, *replacement;
    } removed; /* an option that only causes a usage error, if there is one */
    struct option options[OPTIONS_MAX];
};

struct cli_args {
    const struct usage *usage;
    struct cluster cluster;
    bool json;
    const char *operands[OPERANDS_MAX];
    /* The index of the first operand after --, or OPERANDS_MAX if there is no -- or a child command
     * follows it. */
    int first_literal;
    const char *values[OPTIONS_MAX]; /* indexed like usage->options; "true" for a switch */
    char **command;
    bool has_command;
    bool pipe;      /* A wrapper serves a program instead of running a command; see supervision/pipe.h. */
    char *argv_end; /* the end of the last argument */
};

/* Parses the command line. Returns false after --help or a usage error; the caller then exits with
 * *status. */
bool cli_read(struct cli_args *args, const struct usage *usage, int argc, char **argv, int *status);
const char *cli_option(const struct cli_args *args, const char *name); /* NULL if the option is absent */
/* Returns --key if it was given without a client certificate, so that it cannot mean a private key. */
const char *cli_key_without_cert(const struct cli_args *args);
/* For a command whose API has a `key`. Without TLS, nothing would read a --key that was meant as that one. Prints an
 * error that recommends `instead`, and returns false, if --key is not the private key of the certificate. */
bool cli_check_key(const struct cli_args *args, const char *instead);
/* Reads an option as a duration in milliseconds. Prints an error and returns false if it is invalid. */
bool cli_duration(const struct cli_args *args, const char *name, uint64_t default_ms, uint64_t *ms);
/* Reads an option as a positive number, or as 0 if it is absent. Prints an error and returns false if it
 * is invalid. */
bool cli_count(const struct cli_args *args, const char *name, unsigned long *count);
/* Replaces this process's command line with `name` in process listings. This overwrites argv. The strings
 * in `args` are copied first, but pointers obtained earlier become invalid. */
void cli_hide(struct cli_args *args, const char *name);
/* Exports the endpoints and the credential options as COORDD_* variables, for a child command to inherit. */
void cli_export(struct cli_args *args);
/* Sets COORD_CLUSTER, which ties a child command's use of the exported token or lease to this cluster. */
void cli_export_cluster(const struct cli_args *args);
/* Appends the given options to a request target as query parameters, except those that are client_only. */
void cli_parameters(const struct cli_args *args, struct buffer *target);
/* Returns --fence NAME:TOKEN encoded for the Coord-Fence header, or NULL if the option is absent. */
const char *cli_fence(const struct cli_args *args, struct buffer *fence);
/* Returns a new descriptor for a file, or for standard input if `*file` is "-" or NULL, and sets `*file` to
 * its name for messages. Prints an error and returns -1 on failure. */
int cli_open(const struct cli_args *args, const char **file);
/* Reads a whole file, or standard input for "-". Prints an error and returns false if the file cannot be
 * read or has more than `max` bytes. */
bool cli_input(const struct cli_args *args, const char *file, size_t max, struct buffer *content);
/* Prints a value byte for byte. On a terminal, it adds a final line break if the value has none. */
void cli_value(const struct buffer *value);

/* The --fence option of the commands that write. */
#define CLI_FENCE_OPTION                                                                                     \
    {                                                                                                        \
        "fence", "NAME:TOKEN",                                                                               \
            "Only if TOKEN is a current fencing token of NAME, e.g. deploy:$COORD_FENCING_TOKEN. NAME is a " \
            "lock, election/NAME, once/NAME, task/QUEUE/ID, member/GROUP/ID or shard/GROUP/NUMBER",          \
            true                                                                                             \
    }

/* Prints one line to standard error, prefixed with the name of the command. */
void cli_message(const struct cli_args *args, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Like cli_message, for a text of any length that keeps its lines. */
void cli_message_lines(const struct cli_args *args, const char *text);
/* Returns the exit code for a failed request. */
int cli_exit_code(const struct cli_args *args, const struct response *response);
/* Prints why a request failed, and returns the exit code for that failure. */
int cli_failed(const struct cli_args *args, const struct response *response);
/* If response->other_cluster is set, this reports it, lets later requests use the new cluster, and returns true. The
 * caller must then discard all its tokens, leases and revisions. */
bool cli_accept_new_cluster(struct cli_args *args, const struct response *response);
/* Calls client_open. Prints an error and returns NULL on failure. */
struct client *cli_client(struct cli_args *args);

#endif
