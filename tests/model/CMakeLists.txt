if(NOT COORDD_SANITIZE) # The plain build runs these tests.
  add_pytests(model full compute)
endif()
