queen_test(http_analytics_test WHOLE LABELS http
  SOURCES analytics_test.cpp fetch_test.cpp positions_test.cpp recorder_test.cpp
          tenant_delete_test.cpp traces_test.cpp
    ../../support/sql_files.cpp
  DEPENDS queen_test_support queen::broker)
add_dependencies(http_analytics_test queend sqlscan hotlist timers)
set_source_files_properties(../../support/sql_files.cpp
  PROPERTIES COMPILE_DEFINITIONS QUEEN_SQL_DIR="${PROJECT_SOURCE_DIR}/sql")
