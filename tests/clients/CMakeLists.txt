# The example clients of deploy/examples/clients, each against real nodes; see README.md.
add_pytests(clients full nodes ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")
