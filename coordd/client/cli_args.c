#include "coordd/client/cli_args.h"
#include "coordd/client/help.h"
#include "coordd/client/table.h"

#include "coord/codec/time_text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* The options that every command has, each with its environment variable. */
static const struct {
    const char *name, *value, *variable;
    size_t offset;
    const char *help;
} common[] = {
    {"endpoints", "URL,...", "COORDD_ENDPOINTS", offsetof(struct cluster, endpoints),
     "Nodes to try in turn, each as http://HOST:PORT, https://HOST:PORT or unix:/PATH (default: "
     "http://127.0.0.1:7400)"},
    {"ca", "FILE", "COORDD_CA", offsetof(struct cluster, ca),
     "CA certificates that verify the nodes (default: the system's CAs)"},
    {"cert", "FILE", "COORDD_CERT", offsetof(struct cluster, cert), "Client certificate for mutual TLS"},
    {"key", "FILE", "COORDD_KEY", offsetof(struct cluster, key),
     "Private key of the client certificate (default: the key in the --cert file)"},
    {"token-file", "FILE", "COORDD_TOKEN_FILE", offsetof(struct cluster, token_file),
     "File that contains the access token (default: the token in the variable COORDD_TOKEN)"},
};
enum { COMMON = sizeof common / sizeof *common };

static const char **common_slot(struct cli_args *args, size_t i)
{
    return (const char **)(void *)((char *)&args->cluster + common[i].offset);
}

static int usage_exit_code(const struct usage *usage)
{
    return usage->runs_command ? EXIT_FAILED : EXIT_USAGE;
}

/* --- help --- */

static void show_option(const char *name, const char *value, const char *help)
{
    char flag[64];
    snprintf(flag, sizeof flag, "--%s%s%s", name, value ? " " : "", value ? value : "");
    help_row(stdout, flag, help);
}

static void show_usage(const struct usage *usage, FILE *out)
{
    fprintf(out, "usage: coordd %s%s%s [OPTION]...%s\n", usage->name, *usage->operands ? " " : "",
            usage->operands, usage->runs_command ? " -- COMMAND [ARGUMENT]..." : "");
}

static int help(const struct usage *usage)
{
    show_usage(usage, stdout);
    putchar('\n');
    help_text(stdout, usage->text);
    if (usage->options[0].name || usage->json) puts("\nOptions:");
    for (const struct option *option = usage->options; option->name; option++)
        show_option(option->name, option->value, option->help);
    if (usage->json)
        show_option("json", NULL,
                    usage->runs_command ? "Pass the payload and read the result as JSON instead of text"
                                        : "Print JSON, one object per line");
    puts("\nConnection options:");
    for (size_t i = 0; i < COMMON; i++) {
        char text[256];
        snprintf(text, sizeof text, "%s [env: %s]", common[i].help, common[i].variable);
        show_option(common[i].name, common[i].value, text);
    }
    return EXIT_DONE;
}

/* --- parsing --- */

/* Returns where the value of the named option is stored, or NULL if there is no such option. */
static const char **find_slot(struct cli_args *args, const char *name, size_t size, bool *is_switch)
{
    *is_switch = false;
    for (size_t i = 0; i < COMMON; i++)
        if (strncmp(common[i].name, name, size) == 0 && !common[i].name[size]) return common_slot(args, i);
    for (size_t i = 0; args->usage->options[i].name; i++) {
        const struct option *option = &args->usage->options[i];
        if (strncmp(option->name, name, size) != 0 || option->name[size]) continue;
        *is_switch = !option->value;
        return &args->values[i];
    }
    return NULL;
}

/* Checks the endpoint URLs, so that a mistake is reported as a usage error and not as an unreachable node. */
static bool check_endpoints(const struct cli_args *args)
{
    const char *at = args->cluster.endpoints;
    bool any = !at || !*at;
    for (size_t size; at && *(at += strspn(at, ", ")); at += size) {
        size = strcspn(at, ", ");
        const char *scheme = strstr(at, "://");
        any = true;
        if (!scheme || scheme >= at + size || strncasecmp(at, "http://", 7) == 0 ||
            strncasecmp(at, "https://", 8) == 0 || strncmp(at, "unix:/", 6) == 0)
            continue;
        cli_message(args, "invalid endpoint %.*s; use http://HOST:PORT, https://HOST:PORT or unix:/PATH",
                    (int)size, at);
        return false;
    }
    if (!any) cli_message(args, "--endpoints or COORDD_ENDPOINTS names none");
    return any;
}

/* Consumes one option and its value from the front of argv. */
static bool read_option(struct cli_args *args, int *argc, char ***argv)
{
    const char *name = **argv + 2;
    size_t size = strcspn(name, "=");
    bool is_switch;
    --*argc, ++*argv;
    if (args->usage->json && strcmp(name, "json") == 0) return args->json = true;
    const char **slot = find_slot(args, name, size, &is_switch);
    if (!slot) {
        cli_message(args, "unknown option --%.*s; --help lists the options", (int)size, name);
        return false;
    }
    if (is_switch && name[size]) {
        cli_message(args, "--%.*s does not take a value", (int)size, name);
        return false;
    }
    if (is_switch) {
        *slot = "true";
    } else if (name[size]) {
        *slot = name + size + 1;
    } else if (*argc && strcmp(**argv, "--") != 0) {
        *slot = **argv;
        --*argc, ++*argv;
    } else {
        cli_message(args, "--%s needs a value", name);
        return false;
    }
    return true;
}

static bool read_operand(struct cli_args *args, const char *text, int *count)
{
    if (*count < args->usage->max_operands) {
        args->operands[(*count)++] = text;
        return true;
    }
    cli_message(args, "unexpected argument %s%s", text,
                args->usage->runs_command ? "; write -- before the command" : "");
    return false;
}

/* Parses all arguments. For a command that runs a child command, the child follows --. For other commands,
 * everything after -- is an operand, even if it starts with --. */
static bool read_all(struct cli_args *args, int argc, char **argv)
{
    int operands = 0;
    bool options = true;
    args->first_literal = OPERANDS_MAX;
    while (argc && !(options && args->usage->runs_command && strcmp(*argv, "--") == 0)) {
        if (options && strncmp(*argv, "--", 2) == 0 && (*argv)[2]) {
            if (!read_option(args, &argc, &argv)) return false;
            continue;
        }
        if (options && strcmp(*argv, "--") == 0) {
            options = false;
            args->first_literal = operands;
        } else if (!read_operand(args, *argv, &operands))
            return false;
        argc--, argv++;
    }
    args->command = argc ? argv + 1 : NULL;
    bool empty = false; /* an empty operand usually comes from an unset shell variable */
    for (int i = 0; i < args->usage->min_operands && i < operands; i++) empty |= !*args->operands[i];
    if (operands < args->usage->min_operands || empty)
        cli_message(args, "%s is %s", args->usage->operands, empty ? "empty" : "missing");
    else if (argc < 2 && args->usage->runs_command)
        cli_message(args, "the command to run is missing; write it after --");
    else
        return true;
    return false;
}

/* Warns about a small duration without a unit. It is read as milliseconds, as in the API, but the user
 * probably meant seconds. An option counts as a duration if its placeholder in the help is one. */
static void warn_about_bare_numbers(const struct cli_args *args)
{
    enum { PLAUSIBLE_MS = 10000 };
    for (size_t i = 0; args->usage->options[i].name; i++) {
        const struct option *option = &args->usage->options[i];
        uint64_t ms;
        if (!args->values[i] || !option->value) continue;
        if (strcmp(option->value, "DURATION") != 0 && !duration_from_text(slice_text(option->value), &ms))
            continue;
        ms = duration_bare_ms(slice_text(args->values[i]));
        if (ms && ms < PLAUSIBLE_MS)
            cli_message(args, "--%s %s is read as milliseconds; write %llus for seconds", option->name,
                        args->values[i], (unsigned long long)ms);
    }
}

bool cli_read(struct cli_args *args, const struct usage *usage, int argc, char **argv, int *status)
{
    *args = (struct cli_args){.usage = usage};
    for (size_t i = 0; i < COMMON; i++) {
        const char *value = getenv(common[i].variable);
        if (value && *value) *common_slot(args, i) = value;
    }
    for (int i = 0; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (strcmp(argv[i], "--help") == 0) {
            *status = help(usage);
            return false;
        }
    *status = usage_exit_code(usage);
    if (read_all(args, argc, argv) && check_endpoints(args)) {
        warn_about_bare_numbers(args);
        return true;
    }
    show_usage(usage, stderr);
    return false;
}

const char *cli_option(const struct cli_args *args, const char *name)
{
    for (size_t i = 0; args->usage->options[i].name; i++)
        if (strcmp(args->usage->options[i].name, name) == 0) return args->values[i];
    return NULL;
}

bool cli_duration(const struct cli_args *args, const char *name, uint64_t default_ms, uint64_t *ms)
{
    const char *text = cli_option(args, name);
    *ms = default_ms;
    if (!text || duration_from_text(slice_text(text), ms)) return true;
    cli_message(args, "--%s %s is not a duration; write it like 500ms, 30s, 10m or 2h", name, text);
    return false;
}

bool cli_count(const struct cli_args *args, const char *name, unsigned long *count)
{
    const char *text = cli_option(args, name);
    char *end = NULL;
    *count = text ? strtoul(text, &end, 10) : 0;
    if (!text || (*count && !*end && *text != '-')) return true;
    cli_message(args, "--%s %s must be a whole number greater than 0", name, text);
    return false;
}

static void copy(const char **text)
{
    if (*text) *text = strdup(*text);
}

void cli_hide(struct cli_args *args, const char *name)
{
    char *start = program_invocation_name, *end = start;
    for (size_t i = 0; i < OPERANDS_MAX; i++) copy(&args->operands[i]);
    for (size_t i = 0; i < OPTIONS_MAX; i++) copy(&args->values[i]);
    for (size_t i = 0; i < COMMON; i++) copy(common_slot(args, i));
    for (char **last = args->command; *last; last++) end = *last + strlen(*last);
    memset(start, 0, (size_t)(end - start));
    snprintf(start, (size_t)(end - start), "%s", name);
    args->command = NULL;
}

/* File paths are made absolute, because the child command may change its directory before it calls coordd. */
void cli_export(struct cli_args *args)
{
    char directory[PATH_MAX], path[2 * PATH_MAX];
    bool known = getcwd(directory, sizeof directory);
    for (size_t i = 0; i < COMMON; i++) {
        const char *value = *common_slot(args, i);
        if (!value) continue;
        bool relative = strcmp(common[i].value, "FILE") == 0 && *value != '/';
        if (relative && known) snprintf(path, sizeof path, "%s/%s", directory, value);
        setenv(common[i].variable, relative && known ? path : value, 1);
    }
}

void cli_parameters(const struct cli_args *args, struct buffer *target)
{
    for (size_t i = 0; args->usage->options[i].name; i++) {
        if (!args->values[i] || args->usage->options[i].client_only) continue;
        char name[64];
        snprintf(name, sizeof name, "%s", args->usage->options[i].name);
        for (char *c = name; *c; c++) /* the option on-conflict is the parameter on_conflict */
            if (*c == '-') *c = '_';
        target_parameter(target, name);
        target_add(target, "%s", args->values[i]);
    }
}

const char *cli_fence(const struct cli_args *args, struct buffer *fence)
{
    const char *text = cli_option(args, "fence"), *token = text ? strrchr(text, ':') : NULL;
    if (!text) return NULL;
    char *lock = strndup(text, token ? (size_t)(token - text) : strlen(text));
    target_add(fence, "%s:%s", lock, token ? token + 1 : "");
    free(lock);
    return target_text(fence);
}

bool cli_input(const struct cli_args *args, const char *file, size_t max, struct buffer *content)
{
    enum { CHUNK = 65536 };
    bool is_stdin = strcmp(file, "-") == 0;
    int from = is_stdin ? STDIN_FILENO : open(file, O_RDONLY | O_CLOEXEC);
    ssize_t got = from;
    while (got >= 0 && content->size <= max && (got = read(from, buffer_reserve(content, CHUNK), CHUNK)) > 0)
        content->size += (size_t)got;
    if (got < 0)
        cli_message(args, "cannot read %s: %s", is_stdin ? "standard input" : file, strerror(errno));
    else if (got)
        cli_message(args, "%s is larger than the limit of %zu bytes", is_stdin ? "standard input" : file,
                    max);
    if (!is_stdin && from >= 0) close(from);
    return got == 0;
}

/* --- output --- */

void cli_value(const struct buffer *value)
{
    bool ends = value->size && value->data[value->size - 1] == '\n';
    fwrite(value->data, 1, value->size, stdout);
    if (!ends && isatty(STDOUT_FILENO)) putchar('\n');
}

void cli_message(const struct cli_args *args, const char *format, ...)
{
    char text[2048];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct buffer safe = {0}; /* the message may contain strings from other users */
    table_add_text(&safe, text);
    fprintf(stderr, "coordd %s: %.*s\n", args->usage->name, SLICE_ARGS(buffer_slice(&safe)));
    buffer_free(&safe);
}

int cli_failed(const struct cli_args *args, const struct response *response)
{
    cli_message(args, "%s%s", response->reason, response_hint(response));
    if (args->usage->runs_command) return EXIT_FAILED;
    if (strcmp(response_string(response, "code"), "bad_field") == 0) return EXIT_USAGE;
    bool rejected = (response->status && response->status < 500) || response_is_rejection(response);
    return rejected ? EXIT_REJECTED : EXIT_NO_RESPONSE;
}

struct client *cli_client(struct cli_args *args)
{
    char error[512];
    struct client *client = client_open(&args->cluster, error, sizeof error);
    if (!client) cli_message(args, "%s", error);
    return client;
}
