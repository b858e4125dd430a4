set(programs "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_SHIM=$<TARGET_FILE:disk_shim>"
  "TEST_FAKE_NODE=$<TARGET_FILE:fake_node>" "TEST_SCRIPT_RUN=$<TARGET_FILE:script_run>")
add_pytests(released quick nodes ENVIRONMENT ${programs})

# The sources and the builds of those versions: cluster.released.COMMIT. The first is of level 1, the next of level 2.
set(level 0)
foreach(commit ${released_versions})
  math(EXPR level "${level} + 1")
  add_tier_test(released.entries.${commit} full compute ${CMAKE_CURRENT_SOURCE_DIR}/same_entries.sh
    ${released_builds}/${commit} $<TARGET_FILE:test_random_all> ${level})
  set_tests_properties(released.entries.${commit} PROPERTIES FIXTURES_REQUIRED released SKIP_REGULAR_EXPRESSION "^SKIPPED")
endforeach()

# The releases have client libraries from the fifth on.
list(SUBLIST released_versions 4 -1 with_libraries)
foreach(commit ${with_libraries})
  set(name released.libraries.${commit})
  set(command /usr/bin/python3 -B -m tests.released.libraries ${commit})
  add_tier_test(${name} full nodes ${command} -m "not timing and not campaign")
  add_tier_test(${name}.campaign campaign timing ${command} -m "timing or campaign")
  set_tests_properties(${name} ${name}.campaign PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} TIMEOUT 2400
    ENVIRONMENT "${programs}")
endforeach()

# The last release's own tests of the state machine, the HTTP API and the command line.
list(GET released_versions -1 last)
add_tier_test(released.scripts full compute /usr/bin/python3 -B -m tests.released.scripts ${last} $<TARGET_FILE:script_run>)
set_tests_properties(released.scripts PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
foreach(folder api process)
  set(name released.${folder})
  set(command /usr/bin/python3 -B -m tests.released.server ${last} ${folder}/test_*.py)
  add_tier_test(${name} full nodes ${command} -m "not timing and not campaign")
  add_tier_test(${name}.campaign campaign timing ${command} -m "timing and not campaign")
  set_tests_properties(${name} ${name}.campaign PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} TIMEOUT 2400
    ENVIRONMENT "${programs};TEST_SANITIZE=${COORDD_SANITIZE}")
endforeach()
