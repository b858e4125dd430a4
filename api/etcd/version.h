/* The version of etcd that coordd reports to clients, which choose their features by it. Kubernetes sends
 * progress requests only from 3.5.13 on. */
#ifndef COORDD_API_ETCD_VERSION_H
#define COORDD_API_ETCD_VERSION_H

#define ETCD_SERVER_VERSION "3.5.13"
#define ETCD_CLUSTER_VERSION "3.5.0"

#endif
