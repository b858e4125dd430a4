# Real processes on loopback; see README.md. The shim makes a disk fail or hang on demand.
add_library(disk_shim SHARED shim.c)
target_link_libraries(disk_shim PRIVATE ${CMAKE_DL_LIBS})
target_compile_options(disk_shim PRIVATE -fno-sanitize=all)
target_link_options(disk_shim PRIVATE -fno-sanitize=all)
add_pytests(process full nodes ENVIRONMENT
  "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_SHIM=$<TARGET_FILE:disk_shim>" "TEST_SANITIZE=${COORDD_SANITIZE}" "PYTHONPATH=${CMAKE_SOURCE_DIR}")
