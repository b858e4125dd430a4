# Clusters of real processes on loopback; see README.md.
set(cluster_environment "TEST_COORDD=$<TARGET_FILE:coordd>;TEST_SHIM=$<TARGET_FILE:disk_shim>;TEST_SANITIZE=${COORDD_SANITIZE};PYTHONPATH=${CMAKE_SOURCE_DIR}")

# The versions that clients and data rely on, from the history.
foreach(commit ${released_versions})
  add_tier_test(cluster.released.${commit} full compute CORES 2
    ${CMAKE_CURRENT_SOURCE_DIR}/released.sh ${CMAKE_SOURCE_DIR} ${commit} ${released_builds} ${CMAKE_BINARY_DIR}/h2o)
  set_tests_properties(cluster.released.${commit} PROPERTIES FIXTURES_SETUP released SKIP_REGULAR_EXPRESSION "^SKIPPED")
endforeach()

# The next version: one level more, an operation and an argument (of lock.acquire) that come with it. What knows the level is compiled anew, the rest is
# as it ships.
set(list ${CMAKE_SOURCE_DIR}/lib/coord/primitives.c)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${list})
file(READ ${list} text)
string(REPLACE "const struct primitive *const primitives[] = {\n"
  "extern const struct primitive next_primitive;\nconst struct primitive *const primitives[] = {\n    &next_primitive,\n"
  with_line "${text}")
if(with_line STREQUAL text)
  message(FATAL_ERROR "${list} has changed its form: teach tests/cluster/CMakeLists.txt where the line goes")
endif()
file(CONFIGURE OUTPUT primitives_with_next.c CONTENT "${with_line}" @ONLY)
set(acquire ${CMAKE_SOURCE_DIR}/lib/coord/primitive/lock/contract/lock_arguments.c)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${acquire})
file(READ ${acquire} text)
string(REPLACE "static const struct field acquire_fields"
  "#include \"coord/level.h\"\nstruct next_args { struct lock_acquire_args args; bool next; };\nstatic const struct field acquire_fields"
  with_member "${text}")
string(REPLACE "};\nconst struct record lock_acquire_record = RECORD(\"lock_acquire\", lock_acquire_args"
  "    FIELD(99, BOOL, next_args, next, \"next\", .level = LEVEL_NEWEST, .about = \"new\"),\n};\nconst struct record lock_acquire_record = RECORD(\"lock_acquire\", next_args"
  with_field "${with_member}")
if(with_member STREQUAL text OR with_field STREQUAL with_member)
  message(FATAL_ERROR "${acquire} has changed its form: teach tests/cluster/CMakeLists.txt where the argument goes")
endif()
file(CONFIGURE OUTPUT lock_arguments_with_next.c CONTENT "${with_field}" @ONLY)
file(STRINGS ${CMAKE_SOURCE_DIR}/lib/coord/level.h level REGEX "^#define COORDD_LEVEL [0-9]+$")
string(REGEX REPLACE "[^0-9]" "" level "${level}")
math(EXPR next_level "${level} + 1")
set(programs ${CMAKE_SOURCE_DIR}/coordd/main.c)
add_executable(coordd_next ${programs} next.c ${CMAKE_CURRENT_BINARY_DIR}/primitives_with_next.c
  ${CMAKE_CURRENT_BINARY_DIR}/lock_arguments_with_next.c
  ${CMAKE_SOURCE_DIR}/lib/coord/level.c ${CMAKE_SOURCE_DIR}/coordd/node/cluster/levels.c
  ${CMAKE_SOURCE_DIR}/coordd/node/cluster/peer_info.c ${CMAKE_SOURCE_DIR}/coordd/node/startup.c
  ${CMAKE_SOURCE_DIR}/coordd/node/cluster/reports.c ${CMAKE_SOURCE_DIR}/coordd/node/context.c
  ${CMAKE_SOURCE_DIR}/coordd/peers/peer_session.c ${CMAKE_SOURCE_DIR}/coordd/config/config_table.c)
target_compile_options(coordd_next PRIVATE -DCOORDD_LEVEL=${next_level} -UCOORDD_VERSION -DCOORDD_VERSION="next")
target_link_libraries(coordd_next PRIVATE daemon)

# A node that finds its state different from that of the others.
add_executable(coordd_odd ${programs} odd.c)
target_link_options(coordd_odd PRIVATE -Wl,--wrap=state_mark,--wrap=digests_take)
target_link_libraries(coordd_odd PRIVATE daemon)

# A node with an injected crash or loop.
add_executable(coordd_faulty ${programs} faulty.c)
foreach(function coord_apply coord_query txn_read activity_set_primitive activity_turn progress_commit_begin timer_create)
  target_link_options(coordd_faulty PRIVATE LINKER:--wrap=${function})
endforeach()
target_link_libraries(coordd_faulty PRIVATE daemon)

list(APPEND cluster_environment "TEST_RELEASED=${released_programs}"
  "TEST_NEXT=$<TARGET_FILE:coordd_next>" "TEST_ODD=$<TARGET_FILE:coordd_odd>" "TEST_FAULTY=$<TARGET_FILE:coordd_faulty>")

add_pytests(cluster full nodes QUICK smoke FIXTURE released ENVIRONMENT ${cluster_environment})
