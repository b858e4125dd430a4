/* The front end of the etcd API. Its port has one address. The port's options are a struct etcd_options,
 * or NULL for the defaults. */
#ifndef COORDD_API_ETCD_ETCD_FRONT_END_H
#define COORDD_API_ETCD_ETCD_FRONT_END_H

#include <stdint.h>

struct api;

struct etcd_options {
    const char *url;     /* by which clients reach the port; NULL derives it from the address */
    const char *version; /* NULL selects the default. */
    uint64_t txn_max_mb; /* 0 selects the default. */
};

extern const struct front_end etcd_front_end;

/* Returns that URL, or "" if the etcd API is off. */
const char *etcd_url(const struct api *api);
/* Returns the metrics of the RPCs, one struct for each API thread. */
const struct rpc_counts *etcd_counts(const struct api *api);

#endif
