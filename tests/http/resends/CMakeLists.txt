queen_test(http_resends_test WHOLE LABELS http
  SOURCES resends_property_test.cpp resends_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_resends_test queend shipped_plugins)
