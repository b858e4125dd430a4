if(TARGET coordd)
  add_pytests(reference quick nodes ENVIRONMENT "TEST_COORDD=$<TARGET_FILE:coordd>")
endif()
