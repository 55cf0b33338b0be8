queen_test(http_streams_test WHOLE LABELS http crash
  SOURCES streams_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_streams_test queend sqlscan hotlist timers)
