#include "coordd/process/front_ends.h"

#include "api/etcd/etcd_front_end.h"
#include "api/http/http_front_end.h"
#include "api/openapi/openapi.h"
#include "api/zookeeper/sasl.h"
#include "api/zookeeper/zookeeper_front_end.h"
#include "base/failure.h"
#include "base/resource.h"
#include "coordd/process/log.h"

static void report_zookeeper_client(const char *address, const char *why)
{
    LOG(WARN, "rejected a ZooKeeper client or request", {"client", address}, {"why", why});
}

static void report_users_file(const char *fault)
{
    LOG(ERROR, "the ZooKeeper users file is invalid; keeping the previous users until it is corrected",
        {"why", fault});
}

bool front_ends_open(const struct config *config, char *error, size_t error_size)
{
    enum { LARGE_REQUESTS_MIB = 512 }; /* The client's node has several decoded copies of a large multi. */
    if (config->zookeeper_request_mb > 1 && memory_limit() >> 20 < LARGE_REQUESTS_MIB)
        return FAILURE(error, error_size,
                       "--zookeeper-request-mb above 1 needs %d MiB of memory, but this node has %llu MiB",
                       LARGE_REQUESTS_MIB, (unsigned long long)(memory_limit() >> 20));
    struct slice strip = slice_text(config->zookeeper_principal_strip);
    struct zk_sasl_settings sasl = {.users_file = config->zookeeper_users_file,
                                    .report_users_file = report_users_file,
                                    .keytab = config->zookeeper_keytab,
                                    .principal = config->zookeeper_principal,
                                    .strips_host = slice_is(strip, "host") || slice_is(strip, "both"),
                                    .strips_realm = slice_is(strip, "realm") || slice_is(strip, "both")};
    return !config->zookeeper_listen || zk_sasl_open(&sasl, error, error_size);
}

void front_ends_close(void)
{
    zk_sasl_close();
}

struct api_ports front_ends(const struct config *config)
{
    static const struct http_options http = {openapi_json};
    static struct etcd_options etcd;
    etcd = (struct etcd_options){config->etcd_advertise, config->etcd_version, config->etcd_txn_max_mb};
    static struct zookeeper_options zookeeper;
    zookeeper = (struct zookeeper_options){.timeout_min_ms = config->zookeeper_timeout_min_ms,
                                           .timeout_max_ms = config->zookeeper_timeout_max_ms,
                                           .data_max = config->zookeeper_request_mb << 20,
                                           .require_auth = config->zookeeper_require_auth,
                                           .superuser = config->zookeeper_superuser,
                                           .report = report_zookeeper_client};
    return (struct api_ports){{
        {&http_front_end, config->listen, &http},
        {&etcd_front_end, config->etcd_listen, &etcd},
        {&zookeeper_front_end, config->zookeeper_listen, &zookeeper},
    }};
}

bool front_ends_can_listen(const struct config *config, char *error, size_t error_size)
{
    struct api_ports ports = front_ends(config);
    for (const struct api_port *port = ports.list; port->front_end; port++)
        if (!api_ports_are_free(port->listen, error, error_size)) return false;
    return true;
}
