#include "coordd/config/config.h"

#include "base/check.h"
#include "coord/codec/time_text.h"
#include "coordd/config/config_check.h"
#include "coordd/config/config_file.h"
#include "coordd/config/config_hint.h"
#include "coordd/config/config_table.h"
#include "coordd/config/suspend_list.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

extern char **environ;

struct reading {
    struct config *config;
    bool given[CONFIG_ROWS_MAX];
    const char *name_source; /* the line or the variable that has set the node's name, or NULL */
    char *error;
    size_t error_size;
};

#define REFUSE(reading, ...) (snprintf((reading)->error, (reading)->error_size, __VA_ARGS__), false)

static void add_warning(struct reading *reading, struct slice text)
{
    struct config_warning *warning = arena_alloc(&reading->config->texts, sizeof *warning);
    *warning = (struct config_warning){.text = (const char *)text.data};
    CHAIN_APPEND(&reading->config->warnings, warning, link);
}

#define WARN(reading, ...) add_warning(reading, arena_printf(&(reading)->config->texts, __VA_ARGS__))

/* As they stand, and as they are meant. */
static const char *take_hosts(struct reading *reading, const char *value)
{
    struct buffer meant = {0}, odd = {0};
    check_hosts(value, &meant, &odd);
    if (odd.size)
        WARN(reading, "--hosts has entries that cannot match a Host header: %.*s",
             SLICE_ARGS(buffer_slice(&odd)));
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

static const char *find_choice(const char *choices, const char *value)
{
    size_t size = strlen(value);
    for (const char *at = choices; at; at = strchr(at, '|') ? strchr(at, '|') + 1 : NULL)
        if (size && strncasecmp(at, value, size) == 0 && (at[size] == '|' || at[size] == 0)) return at;
    return NULL;
}

static bool is_number(const struct config_row *row)
{
    return row->kind == CONFIG_NUMBER || row->kind == CONFIG_DURATION;
}

static bool put_number(struct reading *reading, const struct config_row *row, const char *value,
                       uint64_t *place)
{
    char *end;
    errno = 0;
    *place = strtoull(value, &end, 10);
    bool read = row->kind == CONFIG_DURATION ? duration_from_text(slice_text(value), place)
                                             : !errno && !*end && *value >= '0' && *value <= '9';
    bool may_mean_seconds = read && row->kind == CONFIG_DURATION && !*end && !strstr(row->name, "-ms") &&
                            *place <= row->max / 1000;
    const char *advice = may_mean_seconds            ? "for seconds, add the unit s"
                         : read && *place < row->min ? row->too_low
                                                     : NULL;
    if (!read || *place < row->min || *place > row->max)
        return REFUSE(reading, "--%s must be %s from %llu to %llu%s, not '%s'%s%s", row->name,
                      row->kind == CONFIG_DURATION ? "a duration" : "a number", (unsigned long long)row->min,
                      (unsigned long long)row->max, row->kind == CONFIG_DURATION ? " ms" : "", value,
                      advice ? "; " : "", advice ? advice : "");
    if (may_mean_seconds)
        return REFUSE(reading, "--%s needs a unit; write %ss for seconds, or %sms for milliseconds",
                      row->name, value, value);
    return true;
}

static bool put(struct reading *reading, const struct config_row *row, const char *value)
{
    char *place = (char *)reading->config + row->offset;
    if (is_number(row)) return put_number(reading, row, value, (uint64_t *)(void *)place);
    if (row->kind == CONFIG_CHOICE || row->kind == CONFIG_SWITCH) {
        const char *choice = find_choice(row->value, value);
        if (!choice) return REFUSE(reading, "--%s must be one of %s, not '%s'", row->name, row->value, value);
        value = (const char *)arena_printf(&reading->config->texts, "%.*s", (int)strlen(value), choice).data;
    }
    if (row->kind == CONFIG_SWITCH) {
        *(bool *)place = strcmp(value, "true") == 0;
        return true;
    }
    char why[400];
    if (row->kind == CONFIG_PORT && !check_ports(value, 0, why, sizeof why))
        return REFUSE(reading, "--%s: %s", row->name, why);
    if (row->kind == CONFIG_PORTS && !check_ports(value, 1, why, sizeof why))
        WARN(reading, "--%s: %s", row->name, why);
    if (row->kind == CONFIG_HOSTS) value = take_hosts(reading, value);
    if (row->kind == CONFIG_NAME && !is_name(value))
        return REFUSE(
            reading,
            "--%s must be 1 to 63 characters without spaces, quotes, commas or equals signs, not '%s'",
            row->name, value);
    if (row->kind == CONFIG_PATH && !*value) return REFUSE(reading, "--%s needs a value, not ''", row->name);
    *(const char **)(void *)place = value;
    return true;
}

static const struct config_row *find(const char *name, size_t size)
{
    for (size_t i = 0; i < config_row_count; i++)
        if (strlen(config_rows[i].name) == size && strncmp(config_rows[i].name, name, size) == 0)
            return &config_rows[i];
    return NULL;
}

static bool give(struct reading *reading, const struct config_row *row, const char *value)
{
    if (reading->given[row - config_rows]) return true; /* an earlier source has said it */
    reading->given[row - config_rows] = true;
    return put(reading, row, value);
}

static bool has_quotes(const char *value)
{
    size_t size = strlen(value);
    return size && (strchr("\"'", *value) || strchr("\"'", value[size - 1]));
}

/* Quotes and a comment around a value are normally dropped. They stay if an existing path has them, or if the
 * whole text is a valid name, so that a node keeps its data and its identity. */
static bool give_meant(struct reading *reading, const struct config_row *row, const char *where,
                       const char *whole, const char *value)
{
    if (reading->given[row - config_rows]) return true;
    if (row->offset == offsetof(struct config, name))
        reading->name_source = (const char *)arena_printf(&reading->config->texts, "%s", where).data;
    bool differ = strcmp(whole, value) != 0, called = differ && row->kind == CONFIG_NAME && is_name(whole),
         exists = differ && row->kind == CONFIG_PATH && access(whole, F_OK) == 0;
    if (exists)
        WARN(reading,
             "%s: using `%s` literally, because that path exists. To change this, stop the node and rename "
             "it to `%s`",
             where, whole, value);
    else if (called || ((row->kind == CONFIG_PATH || row->kind == CONFIG_NAME) && has_quotes(value)))
        WARN(reading, "%s: using `%s` literally, including its quotes or invisible spaces", where,
             called ? whole : value);
    return give(reading, row, exists || called ? whole : value);
}

static void add_to_list(struct reading *reading, const struct config_row *row, const char *value)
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
        const struct config_row *row =
            find(flag + 2, equals ? (size_t)(equals - flag - 2) : strlen(flag + 2));
        if (!row)
            return REFUSE(reading, "unknown flag '%s'%s; see coordd serve --help", flag,
                          config_hint(flag + 2, (char[64]){0}));
        bool more = reading->given[row - config_rows];
        if (more && row->kind != CONFIG_LIST) return REFUSE(reading, "--%s is given twice", row->name);
        bool bare =
            !equals && row->kind == CONFIG_SWITCH && (i + 1 == argc || strncmp(argv[i + 1], "--", 2) == 0);
        if (!equals && !bare && i + 1 == argc) return REFUSE(reading, "--%s needs a value", row->name);
        const char *value = equals ? equals + 1 : bare ? "true" : argv[++i];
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

/* What the commands that are clients read (coordd/cli/cli_args.c), the libraries and the Compose file.
 * Clients reject COORDD_TOKEN, but a node that shares their environment must still start. */
static bool is_of_clients(const char *variable, size_t size)
{
    static const char *const names[] = {"COORDD_ENDPOINTS",    "COORDD_CA",          "COORDD_CERT",
                                        "COORDD_KEY",          "COORDD_TOKEN_FILE",  "COORDD_TOKEN",
                                        "COORDD_ACCESS_TOKEN", "COORDD_BACKUP_NAME", "COORDD_SPREAD",
                                        "COORDD_SANDBOX_URL",  "COORDD_IMAGE"};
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
        const struct config_row *row = find(name, strlen(name));
        if (!row && check_service(*at, (size_t)(equals - *at))) {
            service = *at;
            continue;
        }
        if (!row)
            return REFUSE(reading, "unknown setting %.*s in the environment%s", (int)(equals - *at), *at,
                          config_hint(name, (char[64]){0}));
        char where[64];
        snprintf(where, sizeof where, "%.*s", (int)(equals - *at), *at);
        if (!give_meant(reading, row, where, equals + 1, without_quotes(reading, equals + 1))) return false;
    }
    if (service)
        WARN(reading, "ignoring %s and similar variables, which come from a Service called coordd", service);
    return true;
}

static bool read_line(struct reading *reading, bool *seen, const struct config_line *line)
{
    const char *path = reading->config->config, *key = line->key;
    const struct config_row *row = find(key, strlen(key));
    if (!row || strcmp(key, "config") == 0)
        return REFUSE(reading, "%s:%u: unknown setting '%s'%s", path, line->number, key,
                      row ? "" : config_hint(key, (char[64]){0}));
    if (seen[row - config_rows])
        return REFUSE(reading, "%s:%u: '%s' is given twice", path, line->number, key);
    seen[row - config_rows] = true;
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
    bool seen[CONFIG_ROWS_MAX] = {false};
    if (config->config &&
        !config_file_read(config->config, &config->texts, &line, reading->error, reading->error_size))
        return false;
    for (; line; line = line->link.next)
        if (!read_line(reading, seen, line)) return false;
    return true;
}

static void put_defaults(struct reading *reading)
{
    for (size_t i = 0; i < config_row_count; i++)
        if (!reading->given[i] && config_rows[i].initial)
            CHECK(put(reading, &config_rows[i], config_rows[i].initial));
}

/* A name is permanent, so a node that already has data keeps even such a name. */
static bool check_new_name(struct reading *reading)
{
    struct config *config = reading->config;
    if (!config->name) return true;
    struct slice name = slice_text(config->name);
    if (text_trim(name).size == name.size && !strstr(config->name, "\u200b")) return true;
    struct slice log = arena_printf(&config->texts, "%s/log", config->data_dir);
    return access((const char *)log.data, F_OK) == 0 ||
           REFUSE(reading,
                  "%s has a no-break space or another invisible character, which would become part of the "
                  "node's permanent name; remove it",
                  reading->name_source ? reading->name_source : "--name");
}

void config_defaults(struct config *config)
{
    *config = (struct config){0};
    put_defaults(&(struct reading){.config = config});
}

bool config_read(struct config *config, int argc, char *const *argv, char *error, size_t error_size)
{
    struct reading reading = {.config = config, .error = error, .error_size = error_size};
    *config = (struct config){.argc = argc, .argv = argv};
    if (!read_flags(&reading, argc, argv) || !read_environment(&reading) || !read_file(&reading))
        return false;
    put_defaults(&reading);
    if (!check_new_name(&reading)) return false;
    if (config->election_timeout_ms < 5 * config->heartbeat_ms)
        return REFUSE(&reading, "--election-timeout-ms must be at least 5 times --heartbeat-ms");
    if (config->second_admin_token_file && !config->admin_token_file)
        return REFUSE(&reading, "--second-admin-token-file requires --admin-token-file");
    if (config->second_cluster_secret_file && !config->cluster_secret_file)
        return REFUSE(&reading, "--second-cluster-secret-file requires --cluster-secret-file");
    if (strcmp(config->tls_client_auth, "required") == 0 && !config->tls_client_ca)
        return REFUSE(&reading, "--tls-client-auth=required needs --tls-client-ca");
    return suspend_list_read(config->suspend, &(struct operation_set){0}, error, error_size);
}

void config_free(struct config *config)
{
    arena_free(&config->texts);
}

static bool is_same(const struct config_row *row, const struct config *a, const struct config *b)
{
    const char *in_a = (const char *)a + row->offset, *in_b = (const char *)b + row->offset;
    if (is_number(row)) return memcmp(in_a, in_b, sizeof(uint64_t)) == 0;
    if (row->kind == CONFIG_SWITCH) return memcmp(in_a, in_b, sizeof(bool)) == 0;
    const char *one = *(const char *const *)(const void *)in_a,
               *other = *(const char *const *)(const void *)in_b;
    return one && other ? strcmp(one, other) == 0 : one == other;
}

void config_differences(const struct config *a, const struct config *b, struct buffer *names)
{
    for (size_t i = 0; i < config_row_count; i++) {
        if (!config_rows[i].reloaded && !is_same(&config_rows[i], a, b))
            buffer_printf(names, "%s%s", names->size ? ", " : "", config_rows[i].name);
    }
}
