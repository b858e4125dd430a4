# The HTTP edge as clients see it: real processes, and the edge alone in front of a node that obeys the test.
if(TARGET coordd)
  add_executable(fake_node fake_node.c ${CMAKE_SOURCE_DIR}/tests/support/rows_memory.c)
  target_include_directories(fake_node PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(fake_node PRIVATE api lib)
  add_pytests(api quick nodes ENVIRONMENT
    "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_FAKE_NODE=$<TARGET_FILE:fake_node>" "TEST_SANITIZE=${COORDD_SANITIZE}")
endif()
