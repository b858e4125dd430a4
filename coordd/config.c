#include "coordd/config.h"

#include "base/check.h"
#include "coord/codec/time_text.h"
#include "coordd/config_check.h"
#include "coordd/config_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

extern char **environ;

enum kind {
    LIST, /* a flag may be given again, for more of them */
    NAME,
    PATH,  /* of a file or directory */
    PORT,  /* an address with a port */
    PORTS, /* addresses with ports; who is not asked for them starts with wrong ones */
    HOSTS,
    CHOICE,
    NUMBER,
    DURATION /* a number alone is of milliseconds */
};

struct setting_row {
    const char *name;
    enum kind kind;
    size_t offset;
    const char *initial; /* NULL: none */
    uint64_t min, max;   /* NUMBER, DURATION */
    const char *choices; /* CHOICE: "a|b|c" */
    const char *about;
};

static const struct setting_row rows[] = {
    {"name", NAME, offsetof(struct config, name), NULL, 0, 0, NULL,
     "this node's name (n1 when the data directory is new)"},
    {"data-dir", PATH, offsetof(struct config, data_dir), "coordd-data", 0, 0, NULL,
     "where everything is kept"},
    {"listen", LIST, offsetof(struct config, listen), "127.0.0.1:7400", 0, 0, NULL,
     "HOST:PORT of the HTTP API; :PORT for every address; port 0 takes any; or unix:/PATH; several with "
     "commas, or "
     "by several flags"},
    {"socket-mode", CHOICE, offsetof(struct config, socket_mode), "660", 0, 0, "600|660|666",
     "who may connect to unix:/PATH: its user, the group too, or everybody"},
    {"hosts", HOSTS, offsetof(struct config, hosts), "", 0, 0, NULL,
     "further Host names to accept (without http:// and port), comma-separated; * for any"},
    {"tls-cert", PATH, offsetof(struct config, tls_cert), NULL, 0, 0, NULL,
     "this node's certificate chain for clients (PEM or DER); turns on HTTPS for every HOST:PORT"},
    {"tls-key", PATH, offsetof(struct config, tls_key), NULL, 0, 0, NULL,
     "the unencrypted private key of --tls-cert (PEM or DER)"},
    {"tls-client-ca", PATH, offsetof(struct config, tls_client_ca), NULL, 0, 0, NULL,
     "the CAs that issue client certificates (PEM or DER)"},
    {"tls-client-auth", CHOICE, offsetof(struct config, tls_client_auth), "optional", 0, 0,
     "optional|required",
     "whether a TLS client must present a certificate issued by --tls-client-ca: optional or required"},
    {"admin-token-file", PATH, offsetof(struct config, admin_token_file), NULL, 0, 0, NULL,
     "a token that may do everything: access control begins (the same on all nodes)"},
    {"second-admin-token-file", PATH, offsetof(struct config, second_admin_token_file), NULL, 0, 0, NULL,
     "another admin token to accept during a rotation; the file may be missing or empty"},
    {"initial-cluster", PORTS, offsetof(struct config, initial_cluster), NULL, 0, 0, NULL,
     "NAME=HOST:PORT,...: found a cluster with these, or find them again (the same at every start)"},
    {"join", PORTS, offsetof(struct config, join), NULL, 0, 0, NULL,
     "HOST:PORT of a member's peer port: enter its cluster, or find it again (the same at every start)"},
    {"peer-listen", PORT, offsetof(struct config, peer_listen), NULL, 0, 0, NULL,
     "HOST:PORT for the other nodes (127.0.0.1:7401 in a cluster of several)"},
    {"advertise-peer", PORTS, offsetof(struct config, advertise_peer), NULL, 0, 0, NULL,
     "HOST:PORT by which the others reach it (what --initial-cluster says, or --peer-listen)"},
    {"cluster-secret-file", PATH, offsetof(struct config, cluster_secret_file), NULL, 0, 0, NULL,
     "a secret of 16 bytes or more that all nodes share"},
    {"second-cluster-secret-file", PATH, offsetof(struct config, second_cluster_secret_file), NULL, 0, 0,
     NULL, "another cluster secret to accept during a rotation; the file may be missing or empty"},
    {"peer-cert", PATH, offsetof(struct config, peer_cert), NULL, 0, 0, NULL,
     "this node's certificate chain for the other nodes (PEM or DER); one DNS name must equal --name"},
    {"peer-key", PATH, offsetof(struct config, peer_key), NULL, 0, 0, NULL,
     "the unencrypted private key of --peer-cert (PEM or DER)"},
    {"peer-ca", PATH, offsetof(struct config, peer_ca), NULL, 0, 0, NULL,
     "the CAs that issue node certificates (PEM or DER); they must not issue client certificates"},
    {"log-keep-mb", NUMBER, offsetof(struct config, log_keep_mb), "32", 0, 1048576, NULL,
     "MiB of log kept for members that were away; beyond, they get a snapshot"},
    {"heartbeat-ms", DURATION, offsetof(struct config, heartbeat_ms), "100", 10, 10000, NULL,
     "between a leader's heartbeats"},
    {"election-timeout-ms", DURATION, offsetof(struct config, election_timeout_ms), "1000", 50, 100000, NULL,
     "silence before an election; at least 5 heartbeats"},
    {"api-threads", NUMBER, offsetof(struct config, api_threads), "1", 1, 64, NULL,
     "threads that speak HTTP"},
    {"connections-max", NUMBER, offsetof(struct config, connections_max), "4096", 1, 1000000, NULL,
     "HTTP connections at once"},
    {"connections-per-address", NUMBER, offsetof(struct config, connections_per_address), NULL, 1, 1000000,
     NULL, "of those, from one client address, or /64 network of IPv6 (all)"},
    {"streams-max", NUMBER, offsetof(struct config, streams_max), "16384", 1, 1000000, NULL,
     "streams of events at once, of those connections"},
    {"client-connections-max", NUMBER, offsetof(struct config, client_connections_max), NULL, 1, 1000000,
     NULL, "HTTP connections of one client at once (all)"},
    {"client-waiting-max", NUMBER, offsetof(struct config, client_waiting_max), NULL, 1, 1000000, NULL,
     "requests and streams of one client that wait at once (all)"},
    {"client-requests-per-second", NUMBER, offsetof(struct config, client_requests_per_second), NULL, 1,
     1000000, NULL, "of one client (all)"},
    {"client-bytes-per-second", NUMBER, offsetof(struct config, client_bytes_per_second), NULL, 1000,
     1000000000000, NULL, "in bodies of requests and answers of one client (all)"},
    {"idle-timeout", DURATION, offsetof(struct config, idle_timeout_ms), "75s", 1000, 86400000, NULL,
     "an HTTP connection without a request is closed after it"},
    {"log-format", CHOICE, offsetof(struct config, log_format), "text", 0, 0, "text|json",
     "of the lines on standard error"},
    {"log-level", CHOICE, offsetof(struct config, log_level), "info", 0, 0, "debug|info|warn|error",
     "the least that is logged"},
    {"config", PATH, offsetof(struct config, config), NULL, 0, 0, NULL,
     "a file of `key = value` lines; # begins a comment, quotes may stand around a value"},
};
enum { ROWS = sizeof rows / sizeof *rows };

struct reading {
    struct config *config;
    bool given[ROWS];
    const struct config_warning **warnings; /* where the next one goes */
    char *error;
    size_t error_size;
};

#define REFUSE(reading, ...) (snprintf((reading)->error, (reading)->error_size, __VA_ARGS__), false)

static void add_warning(struct reading *reading, struct slice text)
{
    struct config_warning *warning = arena_alloc(&reading->config->texts, sizeof *warning);
    *warning = (struct config_warning){.text = (const char *)text.data};
    *reading->warnings = warning;
    reading->warnings = &warning->next;
}

#define WARN(reading, ...) add_warning(reading, arena_printf(&(reading)->config->texts, __VA_ARGS__))

/* As they stand, and as they are meant. */
static const char *take_hosts(struct reading *reading, const char *value)
{
    struct buffer meant = {0}, odd = {0};
    check_hosts(value, &meant, &odd);
    if (odd.size) WARN(reading, "--hosts: no Host header has %.*s", SLICE_ARGS(buffer_slice(&odd)));
    struct slice all =
        arena_printf(&reading->config->texts, "%s%.*s", value, SLICE_ARGS(buffer_slice(&meant)));
    buffer_free(&meant);
    buffer_free(&odd);
    return (const char *)all.data;
}

static bool is_name(const char *value)
{
    return *value && strlen(value) <= 63 && !strpbrk(value, " \t\n\",=");
}

static bool is_choice(const char *choices, const char *value)
{
    size_t size = strlen(value);
    for (const char *at = choices; at; at = strchr(at, '|') ? strchr(at, '|') + 1 : NULL)
        if (size && strncmp(at, value, size) == 0 && (at[size] == '|' || at[size] == 0)) return true;
    return false;
}

static bool is_number(const struct setting_row *row)
{
    return row->kind == NUMBER || row->kind == DURATION;
}

static bool put_number(struct reading *reading, const struct setting_row *row, const char *value,
                       uint64_t *place)
{
    char *end;
    errno = 0;
    *place = strtoull(value, &end, 10);
    bool read = row->kind == DURATION ? duration_from_text(slice_text(value), place)
                                      : !errno && !*end && *value >= '0' && *value <= '9';
    if (read && *place >= row->min && *place <= row->max) return true;
    return REFUSE(reading, "--%s must be %s from %llu to %llu%s, not '%s'", row->name,
                  row->kind == DURATION ? "a duration" : "a number", (unsigned long long)row->min,
                  (unsigned long long)row->max, row->kind == DURATION ? " ms" : "", value);
}

static bool put(struct reading *reading, const struct setting_row *row, const char *value)
{
    char *place = (char *)reading->config + row->offset;
    if (is_number(row)) return put_number(reading, row, value, (uint64_t *)(void *)place);
    if (row->kind == CHOICE && !is_choice(row->choices, value))
        return REFUSE(reading, "--%s must be one of %s, not '%s'", row->name, row->choices, value);
    char why[400];
    if (row->kind == PORT && !check_ports(value, 0, why, sizeof why))
        return REFUSE(reading, "--%s: %s", row->name, why);
    if (row->kind == PORTS && !check_ports(value, 1, why, sizeof why))
        WARN(reading, "--%s: %s", row->name, why);
    if (row->kind == HOSTS) value = take_hosts(reading, value);
    if (row->kind == NAME && !is_name(value))
        return REFUSE(
            reading,
            "--%s must be 1 to 63 characters without blanks, quotes, commas and equals signs, not '%s'",
            row->name, value);
    if (row->kind == PATH && !*value) return REFUSE(reading, "--%s needs a value, not ''", row->name);
    *(const char **)(void *)place = value;
    return true;
}

static const struct setting_row *find(const char *name, size_t size)
{
    for (size_t i = 0; i < ROWS; i++)
        if (strlen(rows[i].name) == size && strncmp(rows[i].name, name, size) == 0) return &rows[i];
    return NULL;
}

/* " (did you mean data-dir?)", or "". */
static const char *nearest(const char *name, char text[64])
{
    size_t least = 4;
    text[0] = 0;
    for (size_t i = 0; i < ROWS; i++) {
        size_t size = strlen(rows[i].name), distance = check_distance(name, rows[i].name);
        if (strncmp(name, rows[i].name, size) == 0) distance = 1; /* data-directory */
        if (distance >= least || 2 * distance >= size) continue;
        least = distance;
        snprintf(text, 64, " (did you mean %s?)", rows[i].name);
    }
    return text;
}

static bool give(struct reading *reading, const struct setting_row *row, const char *value)
{
    if (reading->given[row - rows]) return true; /* an earlier source has said it */
    reading->given[row - rows] = true;
    return put(reading, row, value);
}

static bool has_quotes(const char *value)
{
    size_t size = strlen(value);
    return size && (strchr("\"'", *value) || strchr("\"'", value[size - 1]));
}

/* Quotes and comments around a value were part of it in version 0.1.0. Whose data lie in a directory that is
 * called so, or whose node is, keeps it. */
static bool give_meant(struct reading *reading, const struct setting_row *row, const char *where,
                       const char *whole, const char *value)
{
    if (reading->given[row - rows]) return true;
    bool differ = strcmp(whole, value) != 0, called = differ && row->kind == NAME && is_name(whole),
         exists = differ && row->kind == PATH && access(whole, F_OK) == 0;
    if (exists)
        WARN(reading,
             "%s: all of `%s` is the name, as in version 0.1.0, since that exists. To change it, stop the "
             "node and rename it to `%s`",
             where, whole, value);
    else if (called || ((row->kind == PATH || row->kind == NAME) && has_quotes(value)))
        WARN(reading, "%s: all of `%s` is the name, with its quotes", where, called ? whole : value);
    return give(reading, row, exists || called ? whole : value);
}

static void add_to_list(struct reading *reading, const struct setting_row *row, const char *value)
{
    const char **list = (const char **)(void *)((char *)reading->config + row->offset);
    *list = (const char *)arena_printf(&reading->config->texts, "%s,%s", *list, value).data;
}

static bool read_flags(struct reading *reading, int argc, char *const *argv)
{
    for (int i = 0; i < argc; i++) {
        const char *flag = argv[i], *equals = strchr(flag, '=');
        if (strncmp(flag, "--", 2) != 0)
            return REFUSE(reading, "unknown argument '%s'; see coordd serve --help", flag);
        const struct setting_row *row =
            find(flag + 2, equals ? (size_t)(equals - flag - 2) : strlen(flag + 2));
        if (!row)
            return REFUSE(reading, "unknown flag '%s'%s; see coordd serve --help", flag,
                          nearest(flag + 2, (char[64]){0}));
        bool more = reading->given[row - rows];
        if (more && row->kind != LIST) return REFUSE(reading, "--%s is given twice", row->name);
        if (!equals && i + 1 == argc) return REFUSE(reading, "--%s needs a value", row->name);
        const char *value = equals ? equals + 1 : argv[++i];
        if (more)
            add_to_list(reading, row, value);
        else if (!give(reading, row, value))
            return false;
    }
    return true;
}

/* COORDD_DATA_DIR -> data-dir. */
static void flag_name(const char *variable, size_t size, char name[64])
{
    size_t i = 0;
    for (; i < size && i < 63; i++) {
        char c = variable[i];
        name[i] = c == '_' ? '-' : c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : '?';
    }
    name[i] = 0;
}

/* Docker's env files and lists of variables keep the quotes around a value. */
static const char *without_quotes(struct reading *reading, const char *value)
{
    size_t size = strlen(value);
    if (size < 3 || (*value != '"' && *value != '\'') || value[size - 1] != *value) return value;
    return (const char *)arena_printf(&reading->config->texts, "%.*s", (int)size - 2, value + 1).data;
}

/* What the commands that are clients read (coordd/client/cli_args.c). */
static bool is_of_clients(const char *variable, size_t size)
{
    static const char *const names[] = {"COORDD_ENDPOINTS",   "COORDD_CA",         "COORDD_CERT",
                                        "COORDD_KEY",         "COORDD_TOKEN_FILE", "COORDD_TOKEN",
                                        "COORDD_ACCESS_TOKEN"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strlen(names[i]) == size && strncmp(names[i], variable, size) == 0) return true;
    return false;
}

static bool read_environment(struct reading *reading)
{
    const char *service = NULL;
    for (char **at = environ; *at; at++) {
        const char *equals = strchr(*at, '=');
        if (strncmp(*at, "COORDD_", 7) != 0 || !equals) continue;
        if (is_of_clients(*at, (size_t)(equals - *at))) continue;
        char name[64];
        flag_name(*at + 7, (size_t)(equals - *at - 7), name);
        const struct setting_row *row = find(name, strlen(name));
        if (!row && check_service(*at, (size_t)(equals - *at))) {
            service = *at;
            continue;
        }
        if (!row)
            return REFUSE(reading, "unknown setting %.*s in the environment%s", (int)(equals - *at), *at,
                          nearest(name, (char[64]){0}));
        char where[64];
        snprintf(where, sizeof where, "%.*s", (int)(equals - *at), *at);
        if (!give_meant(reading, row, where, equals + 1, without_quotes(reading, equals + 1))) return false;
    }
    if (service)
        WARN(reading, "%s and its like are of a Service called coordd: they are no settings", service);
    return true;
}

static bool read_line(struct reading *reading, bool *seen, const struct config_line *line)
{
    const char *path = reading->config->config, *key = line->key;
    const struct setting_row *row = find(key, strlen(key));
    if (!row || strcmp(key, "config") == 0)
        return REFUSE(reading, "%s:%u: unknown setting '%s'%s", path, line->number, key,
                      row ? "" : nearest(key, (char[64]){0}));
    if (seen[row - rows]) return REFUSE(reading, "%s:%u: '%s' is given twice", path, line->number, key);
    seen[row - rows] = true;
    char where[400], why[400];
    snprintf(where, sizeof where, "%s:%u: %s", path, line->number, key);
    if (give_meant(reading, row, where, line->whole, line->value)) return true;
    snprintf(why, sizeof why, "%s", reading->error);
    return REFUSE(reading, "%s:%u: %s", path, line->number, why);
}

static bool read_file(struct reading *reading)
{
    struct config *config = reading->config;
    const struct config_line *line = NULL;
    bool seen[ROWS] = {false};
    if (config->config &&
        !config_file_read(config->config, &config->texts, &line, reading->error, reading->error_size))
        return false;
    for (; line; line = line->next)
        if (!read_line(reading, seen, line)) return false;
    return true;
}

bool config_read(struct config *config, int argc, char *const *argv, char *error, size_t error_size)
{
    struct reading reading = {.config = config, .error = error, .error_size = error_size};
    *config = (struct config){.argc = argc, .argv = argv};
    reading.warnings = &config->warnings;
    if (!read_flags(&reading, argc, argv) || !read_environment(&reading) || !read_file(&reading))
        return false;
    for (size_t i = 0; i < ROWS; i++)
        if (!reading.given[i] && rows[i].initial) CHECK(put(&reading, &rows[i], rows[i].initial));
    if (config->election_timeout_ms < 5 * config->heartbeat_ms)
        return REFUSE(&reading, "--election-timeout-ms must be at least 5 times --heartbeat-ms");
    if (config->second_admin_token_file && !config->admin_token_file)
        return REFUSE(&reading, "--second-admin-token-file requires --admin-token-file");
    if (config->second_cluster_secret_file && !config->cluster_secret_file)
        return REFUSE(&reading, "--second-cluster-secret-file requires --cluster-secret-file");
    if (strcmp(config->tls_client_auth, "required") == 0 && !config->tls_client_ca)
        return REFUSE(&reading, "--tls-client-auth required needs --tls-client-ca");
    return true;
}

void config_free(struct config *config)
{
    arena_free(&config->texts);
}

static bool is_same(const struct setting_row *row, const struct config *a, const struct config *b)
{
    const char *in_a = (const char *)a + row->offset, *in_b = (const char *)b + row->offset;
    if (is_number(row)) return memcmp(in_a, in_b, sizeof(uint64_t)) == 0;
    const char *one = *(const char *const *)(const void *)in_a,
               *other = *(const char *const *)(const void *)in_b;
    return one && other ? strcmp(one, other) == 0 : one == other;
}

static bool is_read_again(const struct setting_row *row)
{
    return strncmp(row->name, "log-level", 9) == 0 || strcmp(row->name, "log-format") == 0 ||
           strncmp(row->name, "client-", 7) == 0;
}

void config_differences(const struct config *a, const struct config *b, struct buffer *names)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (!is_read_again(&rows[i]) && !is_same(&rows[i], a, b))
            buffer_printf(names, "%s%s", names->size ? ", " : "", rows[i].name);
    }
}

void config_help(void)
{
    puts("usage: coordd serve [--FLAG VALUE]...\n\nEach flag is also an environment variable (--data-dir is "
         "COORDD_DATA_DIR) and a line"
         "\n`data-dir = VALUE` in a --config file; the first of flag, variable, file wins."
         "\nSIGHUP reads log-level, log-format, client-..., secrets and certificates again; the rest "
         "needs a restart.\n");
    for (size_t i = 0; i < ROWS; i++)
        printf("  --%-20s %s%s%s%s\n", rows[i].name, rows[i].about,
               rows[i].initial && *rows[i].initial ? " (" : "", rows[i].initial ? rows[i].initial : "",
               rows[i].initial && *rows[i].initial ? ")" : "");
}
