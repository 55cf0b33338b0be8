# The HTTP API, with a file for each family of routes. It runs for each candidate source, with one
# broker and with two on one database. Only sqlscan on two brokers is a slow test.
file(GLOB queen_conformance_tests CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*_test.cpp")
queen_test_program(http_conformance_test SOURCES conformance.cpp ${queen_conformance_tests} DEPENDS queen_test_support)
add_dependencies(http_conformance_test queend shipped_plugins)
queen_unit(http_conformance_test timers timers_test.cpp)
queen_unit(http_conformance_test transaction transaction_test.cpp)
foreach(source IN ITEMS hotlist sqlscan)
  queen_suite(http_conformance_test.1.${source} PROGRAM http_conformance_test LABELS http TIMEOUT 600
    ENVIRONMENT QUEEN_TEST_BROKERS=1 QUEEN_TEST_SOURCE=${source})
endforeach()
queen_suite(http_conformance_test.2 PROGRAM http_conformance_test EACH_SOURCE LABELS http TIMEOUT 600
  ENVIRONMENT QUEEN_TEST_BROKERS=2)
