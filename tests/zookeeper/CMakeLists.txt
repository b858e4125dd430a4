# ZooKeeper's protocol on real nodes; see README.md.
add_pytests(zookeeper full nodes ENVIRONMENT
  "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_SHIM=$<TARGET_FILE:disk_shim>" "TEST_SANITIZE=${COORDD_SANITIZE}")
add_subdirectory(programs)
add_subdirectory(libraries)
