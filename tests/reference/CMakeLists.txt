if(TARGET coordd)
  add_pytests(reference quick nodes ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")

  # The program is the source of these files, and also contains the examples and the pages. So it is built before and after.
  set(python ${CMAKE_COMMAND} -E env TEST_COORDD=$<TARGET_FILE:coordd> /usr/bin/python3 -B)
  add_custom_target(regenerate VERBATIM USES_TERMINAL WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    COMMAND ${python} -m tests.reference.examples
    COMMAND ${python} -m tests.reference.generate
    COMMAND ${python} api/clients/generator/generate.py $<TARGET_FILE:coordd>
    COMMAND ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR} --target coordd)
  add_dependencies(regenerate coordd)
endif()
