queen_test(docs_test PATHS LABELS http
  SOURCES examples_test.cpp manual.cpp queue_options_test.cpp reference_test.cpp
  DEPENDS queen_source_tree queen_test_support queen::http queen::pluginhost queen::settings Poco::Foundation)
add_dependencies(docs_test queend queenctl hotlist sqlscan fairshare ranked limits sticky timers mesh meshpg)

if(NOT QUEEN_SANITIZE)
  foreach(library IN ITEMS python typescript)
    add_test(NAME docs.${library}_reference COMMAND "${PROJECT_SOURCE_DIR}/tools/update-reference" --check ${library})
    set_tests_properties(docs.${library}_reference PROPERTIES LABELS unit TIMEOUT 600)
  endforeach()
  add_test(NAME docs.generated COMMAND /usr/bin/python3 -B -m unittest -v generated_test
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(docs.generated PROPERTIES LABELS unit TIMEOUT 300)
  add_test(NAME docs.site COMMAND /usr/bin/python3 -B -m unittest -v site_test
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(docs.site PROPERTIES LABELS unit TIMEOUT 300 ENVIRONMENT "PYTHONPATH=${PROJECT_SOURCE_DIR}/tools")
endif()
