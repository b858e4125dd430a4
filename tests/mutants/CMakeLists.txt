if(COORDD_SANITIZE) # The plain build runs these tests.
  return()
endif()
set(runner ${CMAKE_CURRENT_SOURCE_DIR}/run.py)
add_tier_test(mutants.check quick compute ${runner} check)

# The runner takes its compiler and linker commands from Ninja.
if(CMAKE_GENERATOR STREQUAL Ninja)
  add_pytests(mutants full compute ENVIRONMENT "TEST_BUILD=${CMAKE_BINARY_DIR}")
  add_tier_test(mutants.sample full compute ${runner} test --sample --build ${CMAKE_BINARY_DIR})
  file(GLOB areas CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */*.patch)
  list(TRANSFORM areas REPLACE "/.*" "")
  list(REMOVE_DUPLICATES areas)
  foreach(area ${areas})
    set(kind compute)
    if(area STREQUAL witness) # A timing test catches these bugs.
      set(kind timing)
    endif()
    add_tier_test(mutants.all.${area} campaign ${kind} ${runner} test ${area} --build ${CMAKE_BINARY_DIR})
  endforeach()
endif()
