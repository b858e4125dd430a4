#include "coordd/config/config_serve.h"

#include "api/api.h"
#include "base/host_port.h"
#include "base/json.h"
#include "coord/primitive/cluster.h"
#include "coordd/config/config_ports.h"
#include "raft/raft.h"
#include "storage/datadir.h"

#include <stdio.h>
#include <sys/un.h>

#define REJECT(...) (snprintf(error, error_size, __VA_ARGS__), false)

static bool has_port(struct slice address)
{
    enum { HOST_SIZE = 256 };
    struct host_port parsed = host_port_parse(address);
    return parsed.has_valid_port && parsed.written_host.size < HOST_SIZE;
}

static bool check_address(const struct config *config, struct slice address, char *error, size_t error_size)
{
    if (slice_starts_with(address, SLICE("unix:"))) {
        size_t path_max = sizeof((struct sockaddr_un *)NULL)->sun_path - 1;
        if (!slice_starts_with(address, SLICE("unix:/")))
            return REJECT("--listen %.*s needs an absolute path, such as unix:/run/coordd.sock",
                          SLICE_ARGS(address));
        if (address.size - strlen("unix:") > path_max)
            return REJECT("--listen %.*s is too long: a socket path has at most %zu bytes",
                          SLICE_ARGS(address), path_max);
        return true;
    }
    if (slice_starts_with(address, SLICE("https://")) && !config->tls_cert)
        return REJECT("--listen %.*s needs --tls-cert and --tls-key", SLICE_ARGS(address));
    if (has_port(address)) return true;
    return REJECT("--listen must be HOST:PORT with a port from 0 to 65535, or unix:/PATH, not '%.*s'",
                  SLICE_ARGS(address));
}

static bool check_listen(const struct config *config, char *error, size_t error_size)
{
    const char *at = config->listen;
    for (size_t count = 1; count <= API_LISTENERS_MAX; count++) {
        at += strspn(at, " ");
        size_t size = strcspn(at, ",");
        if (!check_address(config, slice_of(at, size), error, error_size)) return false;
        if (!at[size]) return true;
        at += size + 1;
    }
    return REJECT("--listen has too many addresses; the maximum is %d", API_LISTENERS_MAX);
}

/* Returns what follows http:// or https://, or the whole text if it begins with neither. */
static struct slice without_scheme(const char *text)
{
    size_t size = strncmp(text, "http://", 7) == 0 ? 7 : strncmp(text, "https://", 8) == 0 ? 8 : 0;
    return slice_text(text + size);
}

static bool is_host_and_port(struct slice address)
{
    for (size_t i = 0; i < address.size; i++)
        if (address.data[i] <= ' ' || address.data[i] > '~' || strchr(",/\"\\@?#", address.data[i]))
            return false;
    return has_port(address);
}

/* Clients parse a semantic version: three numbers without leading zeros. */
static bool is_version(const char *text)
{
    for (int part = 0; part < 3; part++) {
        size_t digits = strspn(text, "0123456789");
        if (!digits || digits > 9 || (digits > 1 && *text == '0') || text[digits] != (part < 2 ? '.' : 0))
            return false;
        text += digits + 1;
    }
    return true;
}

static bool check_etcd(const struct config *config, char *error, size_t error_size)
{
    const char *listen = config->etcd_listen, *url = config->etcd_advertise;
    if (config->etcd_version && !is_version(config->etcd_version))
        return REJECT("--etcd-version must be three numbers, such as 3.6.4, not '%s'", config->etcd_version);
    if (!listen) return !url || REJECT("--etcd-advertise requires --etcd-listen");
    if (!is_host_and_port(without_scheme(listen)) ||
        strlen(listen) > CLUSTER_ETCD_URL_MAX - strlen("https://65535"))
        return REJECT("--etcd-listen must be one HOST:PORT with a port from 0 to 65535, not '%s'", listen);
    if (strncmp(listen, "https://", 8) == 0 && !config->tls_cert)
        return REJECT("--etcd-listen %s needs --tls-cert and --tls-key", listen);
    if (!url) return true;
    struct slice address = without_scheme(url);
    if (address.size == strlen(url) || !is_host_and_port(address) || address.data[0] == ':' ||
        strlen(url) > CLUSTER_ETCD_URL_MAX)
        return REJECT(
            "--etcd-advertise must be http://HOST:PORT or https://HOST:PORT, of at most %d bytes, not '%s'",
            CLUSTER_ETCD_URL_MAX, url);
    return true;
}

static bool is_superuser(struct slice id)
{
    struct slice scheme = slice_take_until(&id, ':');
    if (slice_is(scheme, "digest")) return slice_take_until(&id, ':').size && id.size;
    return id.size && (slice_is(scheme, "sasl") || slice_is(scheme, "x509"));
}

static bool is_principal(struct slice name)
{
    return name.size < 256 && slice_take_until(&name, '/').size && slice_take_until(&name, '@').size;
}

static bool check_zookeeper_listen(const struct config *config, char *error, size_t error_size)
{
    for (const char *at = config->zookeeper_listen;; at++) {
        at += strspn(at, " ");
        struct slice address = slice_of(at, strcspn(at, ",")), rest = without_scheme(at);
        if (!is_host_and_port(slice_take_until(&rest, ',')))
            return REJECT("--zookeeper-listen must be HOST:PORT with a port from 0 to 65535, not '%.*s'",
                          SLICE_ARGS(address));
        if (slice_starts_with(address, SLICE("https://")) && !config->tls_cert)
            return REJECT("--zookeeper-listen %.*s needs --tls-cert and --tls-key", SLICE_ARGS(address));
        at += address.size;
        if (!*at) return true;
    }
}

static bool check_zookeeper(const struct config *config, char *error, size_t error_size)
{
    const char *listen = config->zookeeper_listen, *principal = config->zookeeper_principal;
    if (config->zookeeper_timeout_min_ms > config->zookeeper_timeout_max_ms)
        return REJECT("--zookeeper-timeout-min must not exceed --zookeeper-timeout-max");
    if (config->zookeeper_superuser && !is_superuser(slice_text(config->zookeeper_superuser)))
        return REJECT("--zookeeper-superuser must be digest:NAME:HASH, sasl:NAME or x509:SUBJECT");
    if (!config->zookeeper_keytab != !principal)
        return REJECT("Kerberos needs --zookeeper-keytab and --zookeeper-principal; set both");
    if (principal && !is_principal(slice_text(principal)))
        return REJECT("--zookeeper-principal must be SERVICE/HOST, not '%s'", principal);
    if (!listen) return true;
    if (!check_zookeeper_listen(config, error, error_size)) return false;
    if (config->zookeeper_require_auth && !config->zookeeper_users_file && !principal &&
        !config->tls_client_ca && !config->admin_token_file)
        return REJECT("--zookeeper-require-auth needs --zookeeper-users-file, --zookeeper-keytab, "
                      "--tls-client-ca or --admin-token-file");
    return true;
}

static bool check_peer_port(const struct config *config, char *error, size_t error_size)
{
    const char *listen = config->peer_listen;
    if (listen && !host_port_parse(slice_text(listen)).port.size)
        return REJECT("--peer-listen must be HOST:PORT, not '%s'", listen);
    if (config->advertise_peer && strlen(config->advertise_peer) >= RAFT_ADDRESS_SIZE)
        return REJECT("--advertise-peer is too long; the maximum is %d bytes", RAFT_ADDRESS_SIZE - 1);
    int files = (config->peer_cert != NULL) + (config->peer_key != NULL) + (config->peer_ca != NULL);
    if (files != 0 && files != 3)
        return REJECT("peer TLS needs --peer-cert, --peer-key and --peer-ca; set all three");
    bool has_peer_port = listen || config->initial_cluster || config->join;
    if (has_peer_port && config->admin_token_file && !files && !config->cluster_secret_file)
        return REJECT(
            "--admin-token-file needs a protected peer port, because any local user could join the cluster "
            "and read all data; give all nodes a --cluster-secret-file (head -c 32 /dev/urandom | base64 "
            "> FILE) or certificates (--peer-cert, --peer-key, --peer-ca)");
    return true;
}

static bool is_label(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f) return false;
    return text.size <= CLUSTER_LABEL_MAX && utf8_size(text) == text.size;
}

bool config_can_serve(const struct config *config, char *error, size_t error_size)
{
    if (config->label && !is_label(slice_text(config->label)))
        return REJECT("--label must be UTF-8 text of at most %d bytes, without control characters",
                      CLUSTER_LABEL_MAX);
    if (strlen(config->data_dir) > DATADIR_PATH_MAX)
        return REJECT("--data-dir is too long; the maximum is %d bytes", DATADIR_PATH_MAX);
    if ((config->tls_cert || config->tls_key || config->tls_client_ca) &&
        !(config->tls_cert && config->tls_key))
        return REJECT("TLS needs --tls-cert and --tls-key; set both");
    if (!config_ports_check(config, error, error_size)) return false;
    if (config->observer && !config->join)
        return REJECT("--observer requires --join, because an observer cannot create a cluster");
    return check_listen(config, error, error_size) && check_etcd(config, error, error_size) &&
           check_zookeeper(config, error, error_size) && check_peer_port(config, error, error_size);
}
