# Power losses: what storage/ writes, cut off anywhere and opened again. `crash --runs 100` for more than the test runs.
file(GLOB crash_sources CONFIGURE_DEPENDS *.c)
add_executable(crash ${crash_sources})
target_include_directories(crash PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(crash PRIVATE storage lib)
add_tier_test(crash quick compute $<TARGET_FILE:crash>)
