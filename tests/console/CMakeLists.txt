# The web console in Chromium, and its type check; see README.md.
if(NOT COORDD_SANITIZE)
  add_pytests(console full nodes ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")
endif()
