# Client libraries of ZooKeeper; see README.md. Their pings and timeouts run on the real clock.
add_pytests(zookeeper.libraries campaign timing ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")
