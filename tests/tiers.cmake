# Functions that add tests to the tiers of run.sh. README.md describes the tiers and the labels.

file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/long.txt long_tests REGEX "^[a-z]")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/long.txt)
# The first line of the output makes count.py require a summary.
set(expect_summary sh -c [[echo Running pytest && exec "$@"]] sh)
set(pytest ${expect_summary} /usr/bin/python3 -B -m pytest -q)

# add_tier_test(NAME TIER KIND [CORES count] COMMAND...) adds a test with two labels: its tier (lint, quick, full or campaign)
# and its kind (compute, nodes or timing). The campaign gives ctest two slots for each core. A compute test takes both, a
# test that mostly waits for its nodes takes one, and timing tests run one at a time. In the other tiers,
# runner/schedule.py decides this from measurements.
function(add_tier_test name tier kind)
  cmake_parse_arguments(PARSE_ARGV 3 TEST "" CORES "")
  add_test(NAME ${name} COMMAND ${TEST_UNPARSED_ARGUMENTS})
  if(name IN_LIST long_tests)
    set(tier full long)
  endif()
  set(slots 1)
  if(TEST_CORES)
    math(EXPR slots "2 * ${TEST_CORES}")
  elseif(kind STREQUAL compute)
    set(slots 2)
  endif()
  set_tests_properties(${name} PROPERTIES LABELS "${tier};${kind}" PROCESSORS ${slots})
  if(kind STREQUAL timing)
    set_tests_properties(${name} PROPERTIES RUN_SERIAL ON)
  endif()
endfunction()

# add_pytest(NAME TIER KIND FILE [ENVIRONMENT variables...] [FIXTURE name]) adds a pytest file as
# up to three tests: NAME for its unmarked cases, NAME.timing in the full tier, and NAME.campaign.
function(add_pytest name tier kind source)
  cmake_parse_arguments(PARSE_ARGV 4 TEST "" "" "FIXTURE;ENVIRONMENT")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  file(READ ${source} text)
  set(command ${pytest} ${source})
  set(names)
  if(NOT text MATCHES "\npytestmark = [^\n]*mark\\.(timing|campaign)")
    add_tier_test(${name} ${tier} ${kind} ${command} -m "not timing and not campaign")
    list(APPEND names ${name})
  endif()
  if(text MATCHES "mark\\.timing")
    add_tier_test(${name}.timing full timing ${command} -m "timing and not campaign")
    list(APPEND names ${name}.timing)
    set(kind timing) # A campaign case of this file may have both markers.
  endif()
  if(text MATCHES "mark\\.campaign")
    add_tier_test(${name}.campaign campaign ${kind} ${command} -m campaign)
    list(APPEND names ${name}.campaign)
  endif()
  # pytest exits with 5 if the markers select no case.
  set_tests_properties(${names} PROPERTIES SKIP_RETURN_CODE 5 ENVIRONMENT "${TEST_ENVIRONMENT}" FIXTURES_REQUIRED "${TEST_FIXTURE}")
endfunction()

# add_pytests(PREFIX TIER KIND [QUICK names...] [FIXTURE name] ENVIRONMENT variables...) adds each test_NAME.py of
# the current directory as PREFIX.NAME. The QUICK files belong to the quick tier, whatever TIER is, and do not
# need the fixture.
function(add_pytests prefix tier kind)
  cmake_parse_arguments(PARSE_ARGV 3 FILES "" "" "QUICK;FIXTURE;ENVIRONMENT")
  file(GLOB sources CONFIGURE_DEPENDS test_*.py)
  foreach(source ${sources})
    string(REGEX REPLACE "^.*/test_(.*)\\.py$" "\\1" name ${source})
    if(name IN_LIST FILES_QUICK)
      add_pytest(${prefix}.${name} quick ${kind} ${source} ENVIRONMENT ${FILES_ENVIRONMENT})
    else()
      add_pytest(${prefix}.${name} ${tier} ${kind} ${source} FIXTURE ${FILES_FIXTURE} ENVIRONMENT ${FILES_ENVIRONMENT})
    endif()
  endforeach()
endfunction()
