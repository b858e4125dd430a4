# The etcd v3 API of real nodes; see README.md.
add_pytests(etcd full nodes ENVIRONMENT
  "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_FAKE_NODE=$<TARGET_FILE:fake_node>"
  "TEST_SHIM=$<TARGET_FILE:disk_shim>" "TEST_SANITIZE=${COORDD_SANITIZE}")
add_subdirectory(programs)

set_property(TEST etcd.revisions APPEND PROPERTY ENVIRONMENT "TEST_RELEASED=${released_programs}")
set_property(TEST etcd.revisions APPEND PROPERTY FIXTURES_REQUIRED released)
