queen_add_plugin(process_mesh process_mesh.cpp)
target_link_libraries(process_mesh PRIVATE queen_warnings)
set_target_properties(process_mesh PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/fixtures")

queen_test_program(simulation_test
  SOURCES fairness_test.cpp simulated_cluster.cpp simulated_queue.cpp simulated_workers.cpp wakeup_scenario.cpp
    wakeups_test.cpp library_workers.cpp placement_test.cpp slots_test.cpp
  DEPENDS queen_test_support queen::app queen::http_front queen::simulator)
add_dependencies(simulation_test process_mesh shipped_plugins)

# `./test all` has the default sources, and one topology of each other source for the scripted
# cases. The label slow has every combination.
queen_suite(wakeups.hotlist PROGRAM simulation_test LABELS cluster TIMEOUT 900
  FILTER Wakeups.*/hotlist_one_broker:Wakeups.*/hotlist_two_with_mesh-*.AWaitingPop*/hotlist_one_broker)
queen_suite(wakeups.fairshare PROGRAM simulation_test LABELS cluster TIMEOUT 900
  FILTER Wakeups.*/fairshare_two_brokers)
queen_suite(wakeups.scripted PROGRAM simulation_test LABELS cluster TIMEOUT 900
  FILTER Wakeups.*_two_brokers-*.AWaitingPop*:*/fairshare_*)
queen_suite(fairness.default PROGRAM simulation_test LABELS cluster TIMEOUT 900
  FILTER */default_two_brokers:FairnessUnderLoads.*/default_one_broker-FairnessUnderLoads.*_two_brokers)
queen_suite(fairness.slots PROGRAM simulation_test LABELS cluster TIMEOUT 900 FILTER Quick/*Slots.*:Placement.*)
queen_suite(fairness.slots.slow PROGRAM simulation_test LABELS slow TIMEOUT 1800 FILTER More/RandomSlots.*)

foreach(source IN ITEMS hotlist sqlscan fairshare ranked limits sticky)
  queen_suite(wakeups.${source}.slow PROGRAM simulation_test LABELS slow TIMEOUT 7200
    FILTER Wakeups.*/${source}_* ENVIRONMENT QUEEN_TEST_SEEDS=2)
endforeach()
foreach(brokers IN ITEMS one_broker two_brokers)
  queen_suite(fairness.${brokers} PROGRAM simulation_test LABELS slow TIMEOUT 1800
    FILTER *_${brokers}-Wakeups.*)
endforeach()
