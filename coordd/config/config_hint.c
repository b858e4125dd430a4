#include "coordd/config/config_hint.h"

#include "base/slice.h"
#include "coordd/config/config_check.h"
#include "coordd/config/config_table.h"

#include <stdio.h>

/* How the names of etcd's and ZooKeeper's settings begin. Their spelling would suggest a wrong setting, or
 * none. The first match counts, and NULL means that coordd has no such setting. */
static const struct {
    const char *start, *setting;
} foreign[] = {{"listen-client", "etcd-listen"},
               {"listen-etcd", "etcd-listen"},
               {"listen-peer", "peer-listen"},
               {"listen-zookeeper", "zookeeper-listen"},
               {"advertise-client", "etcd-advertise"},
               {"initial-advertise-peer", "advertise-peer"},
               {"initial-cluster-state", "join"},
               {"initial-cluster-token", NULL},
               {"cert-file", "tls-cert"},
               {"key-file", "tls-key"},
               {"trusted-ca-file", "tls-client-ca"},
               {"client-cert-auth", "tls-client-auth"},
               {"peer-trusted-ca-file", "peer-ca"},
               {"peer-cert-allowed", NULL},
               {"heartbeat-interval", "heartbeat-ms"},
               {"wal-dir", NULL},
               {"clientPort", "zookeeper-listen"}};

static const char *suggest(const char *name)
{
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++)
        if (slice_starts_with(slice_text(name), slice_text(foreign[i].start))) return foreign[i].setting;
    const char *best = NULL;
    size_t least = 4;
    for (size_t i = 0; i < config_row_count; i++) {
        size_t size = strlen(config_rows[i].name), distance = check_distance(name, config_rows[i].name);
        if (strncmp(name, config_rows[i].name, size) == 0) distance = 1; /* such as data-directory */
        if (distance >= least || 2 * distance >= size) continue;
        least = distance;
        best = config_rows[i].name;
    }
    return best;
}

const char *config_hint(const char *name, char text[64])
{
    char bare[64];
    snprintf(bare, sizeof bare, "%.*s", (int)strcspn(name, "="), name);
    const char *setting = suggest(bare);
    text[0] = 0;
    if (setting) snprintf(text, 64, " (did you mean %s?)", setting);
    return text;
}
