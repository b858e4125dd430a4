include(tiers.cmake)
add_compile_options(-U_FORTIFY_SOURCE) # The tests replace functions of the C library, and most are not optimized.

# What tests share: rows in memory and the like. Compiled once; whoever links it gets all its objects.
file(GLOB support_sources CONFIGURE_DEPENDS support/*.c)
add_library(support OBJECT ${support_sources})
target_include_directories(support PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(support PRIVATE lib)
set(assert_loaded_once LINKER:--wrap=row_get,--wrap=row_put) # support/loaded_twice.c
target_link_options(support INTERFACE ${assert_loaded_once})

# The fake node (unit/README.md). The linker redirects each function that one of its files defines with FAKE.
file(GLOB fake_sources CONFIGURE_DEPENDS unit/node/fake/*.c)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${fake_sources})
add_library(node_fake OBJECT ${fake_sources})
# CMake omits the libraries of lib if a program reaches it both through "support" and through a link group.
target_link_libraries(node_fake PUBLIC daemon PkgConfig::CMOCKA PkgConfig::SODIUM ${UNISTRING_LIBRARY})
# The rows in memory of "support" take precedence over those of storage.
target_link_options(node_fake INTERFACE -Wl,--allow-multiple-definition)
foreach(source ${fake_sources})
  file(STRINGS ${source} wraps REGEX "^FAKE\\(")
  list(TRANSFORM wraps REPLACE "^FAKE\\([^,]+, ([a-z0-9_]+),.*" "-Wl,--wrap=\\1")
  target_link_options(node_fake INTERFACE ${wraps})
endforeach()

# tests/unit/AREA/test_NAME.c is one program of cmocka tests; it links the libraries its first line names:
# "// links: lib storage". "support" stands for tests/support.
find_program(gold ld.gold) # of binutils; links them in half the time
file(GLOB unit_tests CONFIGURE_DEPENDS unit/*/test_*.c)
foreach(source ${unit_tests})
  get_filename_component(name ${source} NAME_WE)
  file(STRINGS ${source} links LIMIT_COUNT 1 REGEX "^// links: ")
  string(REPLACE "// links: " "" links "${links}")
  separate_arguments(links)
  add_executable(${name} ${source})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  # lib names the rows, storage defines them: the linker goes round.
  list(TRANSFORM links REPLACE "^storage$" "$<LINK_GROUP:RESCAN,storage,lib>")
  target_link_libraries(${name} PRIVATE ${links} PkgConfig::CMOCKA)
  target_compile_options(${name} PRIVATE -O0) # what they test is optimized as it ships; they are compiled in a quarter of the time
  target_link_options(${name} PRIVATE $<$<BOOL:${gold}>:-fuse-ld=gold>)
  if(NOT COORDD_SANITIZE) # Copying the debug information takes most of the linker's time. A Debug build keeps it.
    target_link_options(${name} PRIVATE $<$<CONFIG:RelWithDebInfo,Quick>:LINKER:--strip-debug>)
  endif()
  if(name MATCHES "^test_peers") # These use real sockets and the real clock.
    add_tier_test(unit.${name} full timing $<TARGET_FILE:${name}>)
  else()
    add_tier_test(unit.${name} quick compute $<TARGET_FILE:${name}>)
  endif()
endforeach()

add_tier_test(unit.test_random_all.fresh campaign compute env FRESH_SEEDS=10000 $<TARGET_FILE:test_random_all>)

# These use several threads, so the full tier also runs them under TSan.
add_custom_target(threaded_units)
foreach(name backup_stream capacity mailbox pacing password pool quota resource snapshot_stream state_commit state_copy state_extended
    state_faults state_staged state_view worker)
  add_dependencies(threaded_units test_${name})
  set_property(TEST unit.test_${name} APPEND PROPERTY LABELS threads)
endforeach()

# The commit of each release, and where cluster.released.COMMIT builds it.
file(STRINGS released/versions.txt released_versions)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS released/versions.txt)
set(released_builds $ENV{HOME}/.cache/coordd-tests/released)
list(TRANSFORM released_versions REPLACE "(.+)" "${released_builds}/\\1/build/coordd" OUTPUT_VARIABLE released_programs)
list(JOIN released_programs ":" released_programs)

file(GLOB parts CONFIGURE_DEPENDS */CMakeLists.txt)
foreach(part ${parts})
  get_filename_component(directory ${part} DIRECTORY)
  add_subdirectory(${directory})
endforeach()
