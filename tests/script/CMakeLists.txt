# Each *.script is a test of its own; see run.c.
add_executable(script_run run.c)
target_include_directories(script_run PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(script_run PRIVATE lib support)
file(GLOB scripts CONFIGURE_DEPENDS */*.script)
foreach(script ${scripts})
  get_filename_component(name ${script} NAME_WE)
  add_tier_test(script.${name} quick compute $<TARGET_FILE:script_run> ${script})
endforeach()
