# Everything together for an hour; see README.md. Its clients must renew in time, so no other node runs beside it.
list(GET released_versions -1 latest)
add_pytest(soak campaign timing ${CMAKE_CURRENT_SOURCE_DIR}/test_soak.py FIXTURE released
  ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>" "TEST_RELEASED=${released_builds}/${latest}/build/coordd"
  "PYTEST_ADDOPTS=-s -o faulthandler_timeout=0")

add_pytest(soak.histories full compute ${CMAKE_CURRENT_SOURCE_DIR}/test_histories.py)
add_pytest(soak.broken_lock quick nodes ${CMAKE_CURRENT_SOURCE_DIR}/test_broken_lock.py
  ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")
