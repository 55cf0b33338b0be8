# Starts brokers and talks to them and to PostgreSQL. queen-bench and the tests both use it.
add_library(queen_temp_directory STATIC temp_directory.cpp)
target_link_libraries(queen_temp_directory PRIVATE queen_warnings)

add_library(queen_harness STATIC broker_process.cpp free_port.cpp http_client.cpp small_disk.cpp sql_session.cpp)
target_link_libraries(queen_harness
  PUBLIC queen_temp_directory queen::app PostgreSQL::PostgreSQL
  PRIVATE queen_warnings)
queen_optimize_less(queen_harness queen_temp_directory)
