# What several test programs share. Linked, not a test itself.
add_library(queen_test_support STATIC
  broker_process.cpp
  exposition.cpp
  free_port.cpp
  http_client.cpp
  manual_database.cpp
  postgres.cpp
  small_disk.cpp
  sql_files.cpp
  sql_session.cpp
  temp_directory.cpp)
target_include_directories(queen_test_support PUBLIC "${PROJECT_SOURCE_DIR}/tests")
target_compile_definitions(queen_test_support PRIVATE QUEEN_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
target_link_libraries(queen_test_support PUBLIC queen::app PostgreSQL::PostgreSQL PRIVATE queen_warnings)

if(QUEEN_BUILD_TESTS)
  queen_test(support_test LABELS unit
    SOURCES free_port_test.cpp http_client_test.cpp
    DEPENDS queen_test_support)
endif()
