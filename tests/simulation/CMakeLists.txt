queen_add_plugin(process_mesh process_mesh.cpp)
target_link_libraries(process_mesh PRIVATE queen_warnings)
set_target_properties(process_mesh PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/fixtures")

queen_test_program(simulation_test PATHS
  SOURCES fairness_test.cpp simulated_cluster.cpp simulated_queue.cpp simulated_workers.cpp wakeup_scenario.cpp
    wakeups_test.cpp
  DEPENDS queen_test_support queen::app queen::http_front)
add_dependencies(simulation_test process_mesh shipped_plugins)

foreach(source IN ITEMS hotlist sqlscan fairshare ranked limits sticky)
  queen_suite(wakeups.${source} PROGRAM simulation_test LABELS cluster TIMEOUT 900
    ARGUMENTS --gtest_filter=Wakeups.*/${source}_*)
  queen_suite(wakeups.${source}.slow PROGRAM simulation_test LABELS slow TIMEOUT 7200
    ARGUMENTS --gtest_filter=Wakeups.*/${source}_* ENVIRONMENT QUEEN_TEST_SEED=2 QUEEN_TEST_SEEDS=10)
endforeach()
foreach(brokers IN ITEMS one_broker two_brokers)
  queen_suite(fairness.${brokers} PROGRAM simulation_test LABELS cluster TIMEOUT 1200
    ARGUMENTS --gtest_filter=*_${brokers}-Wakeups.*)
endforeach()
queen_quick(wakeups.hotlist)
