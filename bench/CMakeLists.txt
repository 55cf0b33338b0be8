# Starts brokers and talks HTTP as the tests do, so it shares their support code.
add_executable(queen-bench
  acked.cpp
  cluster.cpp
  main.cpp
  meshed.cpp
  parked.cpp
  pause.cpp
  process_figures.cpp
  producers.cpp
  scrape.cpp
  sparse.cpp
  subject.cpp
  timed.cpp
  timer_client.cpp
  vacuumed.cpp)
target_include_directories(queen-bench PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/tests")
target_link_libraries(queen-bench PRIVATE queen_warnings queen::ctl queen_test_support)
add_dependencies(queen-bench queend hotlist sqlscan mesh meshpg timers)

# The cost of the dedup probe with and without its cache, below HTTP.
add_executable(dedup_measure EXCLUDE_FROM_ALL dedup_measure.cpp)
target_include_directories(dedup_measure PRIVATE "${PROJECT_SOURCE_DIR}/tests")
target_link_libraries(dedup_measure PRIVATE queen_warnings queen::broker queen::store queen_test_support)
