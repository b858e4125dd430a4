# The figures are those of gcc on x86-64, of what ships.
add_executable(applying applying.c)
target_link_libraries(applying PRIVATE $<LINK_GROUP:RESCAN,storage,lib>)
if(CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64 AND CMAKE_BUILD_TYPE STREQUAL RelWithDebInfo
    AND NOT COORDD_SANITIZE)
  add_pytests(instructions full compute ENVIRONMENT "TEST_APPLYING=$<TARGET_FILE:applying>")
endif()
