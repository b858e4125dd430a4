# Unmodified programs that were written for etcd; see README.md. Their own timeouts run on the real clock.
add_pytests(etcd.programs campaign timing ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")
