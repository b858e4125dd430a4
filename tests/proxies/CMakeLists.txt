# The cases of a proxy or browser that is not installed are skipped.
if(NOT COORDD_SANITIZE)
  add_pytests(proxies full nodes ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")
endif()
