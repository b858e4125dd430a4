# The simulator: the shipped node, log and state machine with a world of its own.
file(GLOB sim_sources CONFIGURE_DEPENDS *.c */*.c)
file(GLOB node_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/coordd/node/*.c ${CMAKE_SOURCE_DIR}/coordd/node/*/*.c
  ${CMAKE_SOURCE_DIR}/coordd/node/request/*/*.c
  ${CMAKE_SOURCE_DIR}/coordd/watch/*.c)
set(kept_sources first_index force_new_cluster incarnation_file
  log/flush_mark log/frame log/raftlog log/raftlog_damage log/raftlog_measure log/raftlog_open log/raftlog_tail log/segment
  snapshot/backup snapshot/snapshot snapshot/snapshot_chunk snapshot/snapshot_intake snapshot/snapshot_source snapshot/snapshot_stream snapshot/spool
  state/ballast state/next_state state/state_copy)
list(TRANSFORM kept_sources PREPEND ${CMAKE_SOURCE_DIR}/storage/)
list(TRANSFORM kept_sources APPEND .c)
list(APPEND node_sources ${CMAKE_SOURCE_DIR}/coordd/offline/survivor.c ${CMAKE_SOURCE_DIR}/coordd/offline/supported_level.c
  ${CMAKE_SOURCE_DIR}/lib/coord/primitive/kv/kv_count.c)
foreach(source config config_check config_file config_hint config_node config_table suspend_list) # For the default settings.
  list(APPEND node_sources ${CMAKE_SOURCE_DIR}/coordd/config/${source}.c)
endforeach()
file(GLOB figure_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/api/metrics/*_metrics.c)
list(APPEND node_sources ${figure_sources})
foreach(source call/doubt call/stream call/encoder call/pool call/release etcd/messages etcd/protobuf etcd/schema etcd/watch_frame metrics/figures metrics/busiest metrics/disk)
  list(APPEND node_sources ${CMAKE_SOURCE_DIR}/api/${source}.c)
endforeach()
# Of lib, base/check.c alone is not taken: the simulator defines how a node dies, so the linker does not ask for it.
set(shared_sources arguments loaded_twice rows_memory words)
list(TRANSFORM shared_sources PREPEND ${CMAKE_SOURCE_DIR}/tests/support/)
list(TRANSFORM shared_sources APPEND .c)
add_executable(sim ${sim_sources} ${node_sources} ${kept_sources} ${shared_sources})
target_compile_definitions(sim PRIVATE DIGEST_ENTRIES=32 KEPT_ENTRIES=3 APPEND_BYTES_MAX=600 APPLY_ENTRIES=2 READS_PER_TURN=2 BUSY_LOG_ENTRIES=1 INCARNATION_MS=10000 ROWS_HELD_MAX=4000)
set_source_files_properties(${CMAKE_SOURCE_DIR}/lib/coord/primitive/kv/kv_count.c
  PROPERTIES COMPILE_DEFINITIONS "KV_BUCKET_KEYS=1;KV_TIER_FACTOR=6")
set_source_files_properties(${CMAKE_SOURCE_DIR}/coordd/node/request/writes/admission.c PROPERTIES
  COMPILE_OPTIONS "-include;tests/sim/world/admission_window.h;-DADMISSION_WINDOW_US=sim_admission_window_us()")
set_source_files_properties(${CMAKE_SOURCE_DIR}/coordd/node/disk/committing.c PROPERTIES
  COMPILE_OPTIONS "-include;tests/sim/world/postponement.h;-DPOSTPONES_COMMITS=sim_postpones_commits()")
set_source_files_properties(${CMAKE_SOURCE_DIR}/coordd/node/context.c ${CMAKE_SOURCE_DIR}/coordd/node/cluster/levels.c PROPERTIES
  COMPILE_OPTIONS "-include;tests/sim/world/lowered_floor.h")
target_include_directories(sim PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(sim PRIVATE lib PkgConfig::ZSTD)
target_link_options(sim PRIVATE -Wl,--wrap=coord_apply,--wrap=coord_query,--wrap=txn_read) # judges/judge_size.c
target_link_options(sim PRIVATE -Wl,--wrap=rows_derive) # judges/judge_derived.c
target_link_options(sim PRIVATE -Wl,--wrap=raft_propose) # judges/judge_level.c
target_link_options(sim PRIVATE -Wl,--wrap=node_propose,--wrap=proposals_add_own,--wrap=presence_sessions) # world/old_release.c
target_link_options(sim PRIVATE ${assert_loaded_once})

# The tiers run consecutive ranges of seeds. With -c, clients must have succeeded with every operation,
# which takes about 500 seeds. The campaign's report checks that its ranges together have seen every mark.
# -c also adds one availability run and one membership script for every five seeds.
add_tier_test(sim.first_seeds quick compute CORES 2 $<TARGET_FILE:sim> 1 8 1 2)
add_tier_test(sim.next_seeds quick compute CORES 2 $<TARGET_FILE:sim> 9 22 1 2)
add_tier_test(sim.seeds full compute $<TARGET_FILE:sim> 31 70)
foreach(first RANGE 101 4601 500)
  add_tier_test(sim.more_seeds.${first} campaign compute CORES 2 $<TARGET_FILE:sim> -c ${first} 500 10 2)
endforeach()
add_tier_test(sim.tasks quick compute $<TARGET_FILE:sim> --tasks 1 1000)
add_tier_test(sim.more_tasks campaign compute CORES 2 $<TARGET_FILE:sim> --tasks 1001 19000 10 2)
add_tier_test(sim.handoffs quick compute $<TARGET_FILE:sim> --handoffs 1 2)
add_tier_test(sim.membership quick compute $<TARGET_FILE:sim> --membership 1 28)
add_tier_test(sim.availability quick compute $<TARGET_FILE:sim> --availability 12 4)
add_tier_test(sim.more_availability full compute $<TARGET_FILE:sim> --availability 31 20)
add_tier_test(sim.slow_leader full compute $<TARGET_FILE:sim> --availability 196)
add_tier_test(sim.write_during_handover full compute $<TARGET_FILE:sim> --availability 460)
add_tier_test(sim.sudden_bulk_writes full compute $<TARGET_FILE:sim> --availability 689)
add_tier_test(sim.former_leader_without_writes full compute $<TARGET_FILE:sim> --availability 1048)
add_tier_test(sim.links full compute $<TARGET_FILE:sim> --links 1 12)
add_tier_test(sim.more_links campaign compute CORES 2 $<TARGET_FILE:sim> --links 13 132 10 2)
add_tier_test(sim.largest full compute $<TARGET_FILE:sim> --largest 1 3)
add_tier_test(sim.same_seed_same_life quick compute ${CMAKE_COMMAND} -DSIM=$<TARGET_FILE:sim> -P ${CMAKE_CURRENT_SOURCE_DIR}/same.cmake)
