queen_test(http_analytics_test WHOLE LABELS http
  SOURCES analytics_test.cpp fetch_test.cpp positions_test.cpp
          tenant_delete_test.cpp traces_test.cpp
  DEPENDS queen_test_support queen::broker)
add_dependencies(http_analytics_test queend sqlscan hotlist timers)
