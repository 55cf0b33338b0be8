queen_test(docs_test PATHS LABELS http
  SOURCES examples_test.cpp manual.cpp queue_options_test.cpp reference_test.cpp
  DEPENDS queen_source_tree queen_test_support queen::http queen::pluginhost queen::settings Poco::Foundation)
add_dependencies(docs_test queend queenctl hotlist sqlscan fairshare ranked limits sticky timers mesh meshpg)
