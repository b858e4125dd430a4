# Only the plain build is looked at: sanitizers put their own symbols into archives.
if(TARGET daemon AND NOT COORDD_SANITIZE)
  string(CONCAT archives "lib=$<TARGET_FILE:lib>,storage=$<TARGET_FILE:storage>,"
    "api=$<TARGET_FILE:api>,daemon=$<TARGET_FILE:daemon>")
  function(add_check name tier file cases)
    add_tier_test(tidy.${name} ${tier} compute ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/test_${file}.py -k ${cases})
    set_tests_properties(tidy.${name} PROPERTIES ENVIRONMENT "TEST_ARCHIVES=${archives};TEST_BUILD=${CMAKE_BINARY_DIR}")
  endfunction()

  # The lint tier checks the sources before anything is compiled. The checks of objects and of samples come later.
  add_check(rules lint rules test_the_tree_keeps)
  add_check(linters lint lint "test_new_files_pass and not clang_tidy and not mypy")
  add_check(types lint lint "test_new_files_pass and mypy")
  add_check(clang_tidy lint lint "test_new_files_pass and clang_tidy")
  add_check(symbols_and_samples full rules "not test_the_tree_keeps")
  add_check(linter_samples full lint "not test_new_files_pass and not campaign")
  add_check(linters.campaign campaign lint campaign)
  add_check(cycles full cycles test_)
  add_check(quick_imports full quick_imports test_)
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
