queen_add_plugin(process_mesh process_mesh.cpp)
target_link_libraries(process_mesh PRIVATE queen_warnings)
set_target_properties(process_mesh PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/fixtures")

queen_test_program(simulation_test PATHS
  SOURCES simulated_cluster.cpp simulated_queue.cpp simulated_workers.cpp wakeup_scenario.cpp
  DEPENDS queen_test_support queen::app queen::http_front)
add_dependencies(simulation_test process_mesh shipped_plugins)

queen_suite(wakeups PROGRAM simulation_test LABELS cluster TIMEOUT 600 SOURCES wakeups_test.cpp)
queen_suite(wakeups.slow PROGRAM simulation_test LABELS slow TIMEOUT 3600 SOURCES wakeups_test.cpp
  ENVIRONMENT QUEEN_TEST_SEED=2 QUEEN_TEST_SEEDS=10)
queen_suite(fairness PROGRAM simulation_test LABELS cluster TIMEOUT 900 SOURCES fairness_test.cpp)
queen_quick(wakeups)
