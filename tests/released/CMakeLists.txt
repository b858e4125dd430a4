set(programs "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_SHIM=$<TARGET_FILE:disk_shim>"
  "TEST_FAKE_NODE=$<TARGET_FILE:fake_node>" "TEST_SCRIPT_RUN=$<TARGET_FILE:script_run>")

# These two compare today's formats with the pinned ones. The first needs every record of lib, even an unused one.
add_executable(formats formats.c)
target_link_libraries(formats PRIVATE $<TARGET_OBJECTS:lib> daemon)
add_executable(replay replay.c forced_rule.c)
target_link_libraries(replay PRIVATE lib support)
target_link_options(replay PRIVATE LINKER:--wrap=rule_holds)
add_library(recorder STATIC recorder.c) # for pin.py
target_link_libraries(recorder PRIVATE lib)
target_include_directories(recorder PRIVATE ${CMAKE_SOURCE_DIR})
add_pytests(released quick nodes ENVIRONMENT ${programs} "TEST_BUILD=${CMAKE_BINARY_DIR}")

# The sources and the builds of those versions: cluster.released.COMMIT. The first is of level 1, the next of level 2.
set(level 0)
foreach(commit ${released_versions})
  math(EXPR level "${level} + 1")
  add_tier_test(released.entries.${commit} full compute /usr/bin/python3 -B -m tests.released.same_entries
    ${CMAKE_BINARY_DIR} ${level})
  set_tests_properties(released.entries.${commit} PROPERTIES FIXTURES_REQUIRED released SKIP_REGULAR_EXPRESSION "^SKIPPED"
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endforeach()

# Adds a test that runs a module of this folder with the remaining arguments.
function(add_old_suite name tier kind module)
  add_tier_test(released.${name} ${tier} ${kind} /usr/bin/python3 -B -m tests.released.${module} ${ARGN})
  set_tests_properties(released.${name} PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} TIMEOUT 2400
    ENVIRONMENT "${programs};TEST_SANITIZE=${COORDD_SANITIZE}")
endfunction()

# CI runs only the last release's tests that differ from today's, so a new release does not make it longer.
# The campaign runs its whole suites.
set(untimed -m "not timing and not campaign")
add_old_suite(scripts full compute scripts $<TARGET_FILE:script_run>)
add_old_suite(libraries full nodes libraries differing ${untimed})
add_old_suite(libraries.all campaign nodes libraries all ${untimed})
add_old_suite(libraries.timing campaign timing libraries all -m "timing or campaign")
foreach(folder api process)
  add_old_suite(${folder} full nodes server differing ${folder}/test_*.py ${untimed})
  add_old_suite(${folder}.all campaign nodes server all ${folder}/test_*.py ${untimed})
  add_old_suite(${folder}.timing campaign timing server all ${folder}/test_*.py -m "timing and not campaign")
endforeach()
