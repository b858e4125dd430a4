# Unmodified programs that were written for ZooKeeper; see README.md. Their own timeouts run on the real clock.
add_pytests(zookeeper.programs campaign timing ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")
