# The HTTP API, with a file for each family of routes. It runs for each candidate source, with one
# broker and with two on one database. Two of the four combinations are slow tests.
file(GLOB queen_conformance_tests CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*_test.cpp")
queen_test_program(http_conformance_test SOURCES conformance.cpp ${queen_conformance_tests} DEPENDS queen_test_support)
add_dependencies(http_conformance_test queend shipped_plugins)
queen_unit(http_conformance_test timers timers_test.cpp)
queen_unit(http_conformance_test transaction transaction_test.cpp)
queen_suite(http_conformance_test.1 PROGRAM http_conformance_test EACH_SOURCE SLOW_SOURCE hotlist LABELS http TIMEOUT 600
  ENVIRONMENT QUEEN_TEST_BROKERS=1)
queen_suite(http_conformance_test.2 PROGRAM http_conformance_test EACH_SOURCE SLOW_SOURCE sqlscan LABELS http TIMEOUT 600
  ENVIRONMENT QUEEN_TEST_BROKERS=2)
