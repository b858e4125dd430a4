# Real processes on loopback; see README.md. The shim makes a disk fail or hang on demand.
add_library(disk_shim SHARED shim.c)
target_link_libraries(disk_shim PRIVATE ${CMAKE_DL_LIBS})
target_compile_options(disk_shim PRIVATE -fno-sanitize=all)
target_link_options(disk_shim PRIVATE -fno-sanitize=all)

# A preloaded library cannot replace the functions of the LMDB inside coordd, so the tests have these two variants of it.
add_executable(coordd_small_map ${CMAKE_SOURCE_DIR}/coordd/main.c small_map.c)
target_link_options(coordd_small_map PRIVATE LINKER:--wrap=mdb_env_set_mapsize)
target_link_libraries(coordd_small_map PRIVATE daemon)
find_library(SYSTEM_LMDB liblmdb.so)
if(SYSTEM_LMDB AND NOT COORDD_SANITIZE) # The shared library comes first, so the linker takes nothing from the static one.
  add_executable(coordd_system_lmdb ${CMAKE_SOURCE_DIR}/coordd/main.c)
  target_link_libraries(coordd_system_lmdb PRIVATE -Wl,--push-state,--no-as-needed ${SYSTEM_LMDB} -Wl,--pop-state daemon)
endif()

add_library(page_size_shim SHARED page_size.c)
target_compile_options(page_size_shim PRIVATE -fno-sanitize=all)
target_link_options(page_size_shim PRIVATE -fno-sanitize=all)

# Runs a test program of storage/ on an imitated kernel with larger pages. LMDB's pages have at most 32 KiB.
function(add_large_pages_test target tier)
  foreach(kib 16 32)
    add_tier_test(pages_${kib}.${target} ${tier} compute $<TARGET_FILE:${target}> ${ARGN})
    set_tests_properties(pages_${kib}.${target} PROPERTIES ENVIRONMENT
      "TEST_PAGE_KIB=${kib};LD_PRELOAD=$<TARGET_FILE_NAME:page_size_shim>;LD_LIBRARY_PATH=$<TARGET_FILE_DIR:page_size_shim>")
  endforeach()
endfunction()
if(NOT COORDD_SANITIZE)
  foreach(name backup datadir pacing snapshot_intake state state_commit state_damage state_extended state_map state_staged state_view)
    add_large_pages_test(test_${name} full)
  endforeach()
  foreach(target crash test_state_copy test_state_costs test_state_faults)
    add_large_pages_test(${target} campaign)
  endforeach()
endif()

add_pytests(process full nodes ENVIRONMENT
  "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_SHIM=$<TARGET_FILE:disk_shim>" "TEST_SANITIZE=${COORDD_SANITIZE}" "PYTHONPATH=${CMAKE_SOURCE_DIR}")
