# The figures are those of gcc on x86-64 with -O2. Releases use -O3, so their counts differ.
add_executable(applying applying.c)
target_link_libraries(applying PRIVATE $<LINK_GROUP:RESCAN,storage,lib>)
if(CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64 AND CMAKE_BUILD_TYPE STREQUAL RelWithDebInfo
    AND NOT COORDD_SANITIZE)
  add_library(lockstep SHARED lockstep.c)
  add_pytest(instructions.applying full compute ${CMAKE_CURRENT_SOURCE_DIR}/test_applying.py
    ENVIRONMENT "TEST_APPLYING=$<TARGET_FILE:applying>")
  add_pytest(instructions.secured_nodes full nodes ${CMAKE_CURRENT_SOURCE_DIR}/test_secured_nodes.py
    ENVIRONMENT "TEST_LOCKSTEP=$<TARGET_FILE:lockstep>" "TEST_COORDD=$<TARGET_FILE:coordd_small_map>"
      "PYTHONPATH=${CMAKE_SOURCE_DIR}")
endif()
