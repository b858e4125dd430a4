# Only the plain build is looked at: sanitizers put their own symbols into archives.
if(TARGET daemon AND NOT COORDD_SANITIZE)
  string(CONCAT archives "lib=$<TARGET_FILE:lib>,storage=$<TARGET_FILE:storage>,"
    "api=$<TARGET_FILE:api>,daemon=$<TARGET_FILE:daemon>")
  add_pytests(tidy full compute ENVIRONMENT "TEST_ARCHIVES=${archives}" "TEST_BUILD=${CMAKE_BINARY_DIR}")
endif()

# A primitive is one file and its line in the list: quorum.c, the list with its line, and the archives as they are.
if(TARGET api)
  set(list ${CMAKE_SOURCE_DIR}/lib/coord/primitives.c)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${list})
  file(READ ${list} text)
  string(REPLACE "const struct primitive *const primitives[] = {\n"
    "extern const struct primitive quorum_primitive;\nconst struct primitive *const primitives[] = {\n    &quorum_primitive,\n"
    with_line "${text}")
  if(with_line STREQUAL text)
    message(FATAL_ERROR "${list} has changed its form: teach tests/tidy/CMakeLists.txt where the line goes")
  endif()
  file(CONFIGURE OUTPUT primitives_with_quorum.c CONTENT "${with_line}" @ONLY)
  add_executable(test_primitive test_primitive.c quorum.c ${CMAKE_CURRENT_BINARY_DIR}/primitives_with_quorum.c)
  target_include_directories(test_primitive PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(test_primitive PRIVATE api lib support PkgConfig::CMOCKA)
  add_tier_test(tidy.primitive quick compute $<TARGET_FILE:test_primitive>)
endif()
