queen_test(docs_test LABELS http
  SOURCES examples_test.cpp manual.cpp queue_options_test.cpp reference_test.cpp
  DEPENDS queen_source_tree queen_test_support queen::http queen::pluginhost queen::settings queen::store
    Poco::Foundation)
add_dependencies(docs_test queend queenctl hotlist sqlscan fairshare ranked limits sticky script timers mesh meshpg)

if(NOT QUEEN_SANITIZE)
  foreach(library IN ITEMS python typescript)
    add_test(NAME docs.${library}_reference COMMAND "${PROJECT_SOURCE_DIR}/tools/update-reference" --check ${library})
    set_tests_properties(docs.${library}_reference PROPERTIES LABELS project TIMEOUT 600)
  endforeach()
  queen_python_test(docs.generated generated_test LABELS project)
  queen_python_test(docs.site site_test LABELS project PATH tools)
endif()
