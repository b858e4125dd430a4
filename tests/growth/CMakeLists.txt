if(NOT COORDD_SANITIZE)
  add_executable(coordd_metered ${CMAKE_SOURCE_DIR}/coordd/main.c ../process/small_map.c row_meter.c unpaced.c)
  target_link_libraries(coordd_metered PRIVATE daemon)
  set(wraps mdb_env_set_mapsize stream_pace_take rows_get rows_get_head rows_put rows_delete rows_seek rows_seek_back)
  list(TRANSFORM wraps PREPEND LINKER:--wrap=)
  target_link_options(coordd_metered PRIVATE ${wraps})
  add_library(growth_lockstep SHARED ../instructions/lockstep.c lockstep_waits.c)
  add_pytest(growth.scenes full nodes ${CMAKE_CURRENT_SOURCE_DIR}/test_scenes.py
    ENVIRONMENT "TEST_LOCKSTEP=$<TARGET_FILE:growth_lockstep>" "TEST_COORDD=$<TARGET_FILE:coordd_metered>"
      "PYTHONPATH=${CMAKE_SOURCE_DIR}")
  add_pytest(growth.task_groups full nodes ${CMAKE_CURRENT_SOURCE_DIR}/test_task_groups.py
    ENVIRONMENT "TEST_LOCKSTEP=$<TARGET_FILE:growth_lockstep>" "TEST_COORDD=$<TARGET_FILE:coordd_metered>"
      "PYTHONPATH=${CMAKE_SOURCE_DIR}")
endif()
