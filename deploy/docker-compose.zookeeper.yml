# Adds the port for ZooKeeper clients to docker-compose.yml:
#
#   docker compose -f deploy/docker-compose.yml -f deploy/docker-compose.zookeeper.yml up -d
#
# Clients on this machine connect to localhost:2181,localhost:2182,localhost:2183.
# Other services of the same network connect to n1:2181,n2:2181,n3:2181.
# Clients send an access token as their digest password. For a cluster without access control, write
# COORDD_ACCEPT_ACCESS_GAP=http,zookeeper into deploy/.env before the first start.

x-settings: &settings
  COORDD_ZOOKEEPER_LISTEN: ":2181"

services:
  n1: {environment: *settings, ports: ["127.0.0.1:${N1_ZOOKEEPER_PORT:-2181}:2181"]}
  n2: {environment: *settings, ports: ["127.0.0.1:${N2_ZOOKEEPER_PORT:-2182}:2181"]}
  n3: {environment: *settings, ports: ["127.0.0.1:${N3_ZOOKEEPER_PORT:-2183}:2181"]}
