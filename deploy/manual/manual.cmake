# Renders the manual into BUILD/guide/site, and builds a compressed copy into the library `api`. See README.md.

# The first python3 in PATH may be a virtual environment, which lacks the system's packages.
function(has_pygments result python)
  execute_process(COMMAND ${python} -c "import pygments" RESULT_VARIABLE failed OUTPUT_QUIET ERROR_QUIET)
  if(failed)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()

find_program(PYTHON_WITH_PYGMENTS python3 VALIDATOR has_pygments)
find_program(MANUAL_CMARK cmark-gfm)
if(NOT PYTHON_WITH_PYGMENTS OR NOT MANUAL_CMARK)
  message(FATAL_ERROR "The manual needs cmark-gfm, and python3 with Pygments. On Debian, run: bash deploy/setup.sh build")
endif()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/pages.txt)
file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/pages.txt manual_patterns REGEX "^[a-z]")
file(GLOB manual_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${manual_patterns})
file(GLOB manual_tools CONFIGURE_DEPENDS deploy/manual/*.*)

set(manual_output ${CMAKE_BINARY_DIR}/guide)
add_custom_command(OUTPUT ${manual_output}/stamp VERBATIM WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} COMMENT "Rendering the manual"
  DEPENDS ${manual_sources} ${manual_tools} api/console/style.css api/console/icon.svg
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${manual_output}
  COMMAND ${PYTHON_WITH_PYGMENTS} -B deploy/manual/render.py ${MANUAL_CMARK} ${PROJECT_VERSION} ${manual_output} ${manual_sources}
  COMMAND ${CMAKE_COMMAND} -E touch ${manual_output}/stamp)
embed_directory(api manual_files ${manual_output}/packed ${manual_output}/stamp)
