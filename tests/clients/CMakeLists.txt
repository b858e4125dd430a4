# The client libraries and the programs that use a pipe, against real nodes; see README.md.
add_pytests(clients full nodes ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_SHIM=$<TARGET_FILE:disk_shim>")

# run.sh selects the oldest toolchains. On the newest ones, CI repeats the main cases of the libraries, and the campaign all.
set(newest ${expect_summary} /usr/bin/python3 -B -m tests.support.toolchains newest python3 -B -m pytest -q)
add_tier_test(clients.newest full nodes ${newest} tests/clients/test_conformance.py
  tests/clients/test_python_processes.py::test_unquoted_annotations_may_name_what_is_defined_later_or_only_for_type_checkers
  tests/clients/test_toolchains.py::test_the_selected_toolchain_is_in_use -m "not timing and not campaign")
foreach(omitted any_language generated_tables openapi_tools packet_loss sick_nodes witness)
  list(APPEND newest --ignore=tests/clients/test_${omitted}.py)
endforeach()
add_tier_test(clients.newest.campaign campaign timing ${newest} tests/clients)
set_tests_properties(clients.newest clients.newest.campaign PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
  ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")

target_compile_definitions(test_client_choice PRIVATE CHOICE_VECTORS="${CMAKE_CURRENT_SOURCE_DIR}/choice_vectors.txt")
target_compile_definitions(test_client_retry PRIVATE RETRY_VECTORS="${CMAKE_CURRENT_SOURCE_DIR}/retry_vectors.txt")
