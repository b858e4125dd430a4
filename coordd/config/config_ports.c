/* See config_ports.h. */
#include "coordd/config/config_ports.h"

#include "base/failure.h"
#include "coordd/config/config_check.h"

static struct slice list_of(const char *setting)
{
    return slice_text(setting ? setting : "");
}

static struct slice take_item(struct slice *list)
{
    while (slice_starts_with(*list, SLICE(" "))) *list = slice_skip(*list, 1);
    return slice_take_until(list, ',');
}

/* Returns CLIENT_PORTS for an unknown name. */
static enum client_port port_named(struct slice name)
{
    enum client_port port = PORT_HTTP;
    while (port < CLIENT_PORTS && !slice_is(name, client_port_names[port])) port++;
    return port;
}

static struct port_addresses addresses_of(const struct config *config, const char *listen)
{
    struct port_addresses addresses = {0};
    struct arena arena = {0};
    for (struct slice rest = list_of(listen); rest.size;) {
        struct slice address = take_item(&rest);
        if (slice_starts_with(address, SLICE("unix:/"))) continue;
        bool remote = check_open((const char *)arena_printf(&arena, "%.*s", SLICE_ARGS(address)).data);
        if (config->tls_cert && !slice_starts_with(address, SLICE("http://"))) {
            addresses.tls = true;
            addresses.remote_tls |= remote;
        } else {
            addresses.plain = true;
            addresses.remote_plain |= remote;
        }
    }
    arena_free(&arena);
    return addresses;
}

struct port_settings config_ports(const struct config *config)
{
    struct port_settings settings = {
        .ports = {[PORT_HTTP] = addresses_of(config, config->listen),
                  [PORT_ETCD] = addresses_of(config, config->etcd_listen),
                  [PORT_ZOOKEEPER] = addresses_of(config, config->zookeeper_listen)},
        .has_ports = true,
        .client_ca = config->tls_client_ca != NULL,
        .requires_certificate = strcmp(config->tls_client_auth, "required") == 0,
        .zookeeper_requires_auth = config->zookeeper_require_auth};
    for (struct slice rest = list_of(config->accept_access_gap); rest.size;) {
        enum client_port port = port_named(take_item(&rest));
        if (port < CLIENT_PORTS) settings.ports[port].gap_accepted = true;
    }
    return settings;
}

bool config_ports_check(const struct config *config, char *error, size_t error_size)
{
    for (struct slice rest = list_of(config->accept_access_gap); rest.size;) {
        struct slice name = take_item(&rest);
        if (port_named(name) == CLIENT_PORTS)
            return FAILURE(error, error_size,
                           "--accept-access-gap must list http, etcd or zookeeper, not '%.*s'",
                           SLICE_ARGS(name));
    }
    return true;
}
