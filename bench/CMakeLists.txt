set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS workloads.yaml)
file(READ workloads.yaml workloads)
configure_file(load/built_in.cpp.in built_in.cpp @ONLY)

# The load generator is a library so that the tests can link it.
add_library(queen_load STATIC
  load/clients.cpp
  load/event_loop.cpp
  load/http_connection.cpp
  load/kv_writer.cpp
  load/latency.cpp
  load/messages.cpp
  load/sqs_messages.cpp
  load/traffic.cpp
  load/verifier.cpp
  load/workload.cpp
  pause.cpp
  "${CMAKE_CURRENT_BINARY_DIR}/built_in.cpp")
target_include_directories(queen_load PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(queen_load PUBLIC queen::ctl queen::app PRIVATE queen_warnings Poco::Net)

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS sweep/cases.yaml)
file(READ sweep/cases.yaml sweep_cases)
configure_file(sweep/built_in.cpp.in sweep_built_in.cpp @ONLY)

add_library(queen_sweep STATIC
  sweep/counters.cpp sweep/growth.cpp
  sweep/plan.cpp
  sweep/script.cpp
  "${CMAKE_CURRENT_BINARY_DIR}/sweep_built_in.cpp")
target_include_directories(queen_sweep PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(queen_sweep PUBLIC queen_harness PRIVATE queen_warnings yaml-cpp)

add_executable(queen-bench
  chaos/background_traffic.cpp
  chaos/canceller.cpp
  chaos/chaos.cpp
  chaos/enqueuer.cpp
  chaos/faults.cpp
  chaos/link.cpp
  chaos/replicated_postgres.cpp
  chaos/stepper.cpp
  chaos/testbed.cpp
  mechanisms/cluster.cpp
  command_line.cpp
  commands.cpp
  mechanisms/enqueued.cpp
  instructions/callgrind.cpp
  instructions/instructions.cpp
  load/deployment.cpp
  load/measurement.cpp
  load/ratios.cpp
  load/report.cpp
  load/sql_baseline.cpp
  load/sql_driver.cpp
  load/suite.cpp
  main.cpp
  mechanisms/meshed.cpp
  mechanisms/parked.cpp
  process_figures.cpp
  mechanisms/producers.cpp
  scrape.cpp
  subject.cpp
  sweep/command.cpp
  sweep/runner.cpp
  mechanisms/timed.cpp
  mechanisms/timer_client.cpp
  mechanisms/vacuumed.cpp)
target_link_libraries(queen-bench PRIVATE queen_warnings queen_compare_commands queen_load queen_sweep queen_harness queen::version yaml-cpp Poco::Net)
add_dependencies(queen-bench queend hotlist sqlscan fairshare ranked limits sticky script mesh meshpg timers)
queen_optimize_less(queen_sweep queen-bench)
queen_unit(queen-bench experiments chaos mechanisms/meshed.cpp mechanisms/parked.cpp)
