# Each *.script is a test of its own; see run.c.
add_executable(script_run run.c output.c)
target_include_directories(script_run PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(script_run PRIVATE lib support)
file(GLOB scripts CONFIGURE_DEPENDS */*.script)
foreach(script ${scripts})
  get_filename_component(name ${script} NAME_WE)
  add_tier_test(script.${name} quick compute $<TARGET_FILE:script_run> ${script})
endforeach()

add_executable(test_script_output test_output.c output.c)
target_link_libraries(test_script_output PRIVATE lib support PkgConfig::CMOCKA)
add_tier_test(unit.test_script_output quick compute $<TARGET_FILE:test_script_output>)
