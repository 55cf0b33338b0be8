# One program for the tests with several brokers, or with PostgreSQL as it is deployed.
# tests/kv, tests/postgresql, tests/packaging and tests/crash add suites to it.
queen_test_program(cluster_test
  SOURCES cluster.cpp tcp_proxy.cpp ../postgresql/deployment.cpp
  DEPENDS queen_test_support queen_test_tokens)
add_dependencies(cluster_test queend queenctl shipped_plugins)

foreach(topic announce delays links tenants timers)
  queen_suite(cluster_${topic}_test PROGRAM cluster_test EACH_SOURCE LABELS cluster SOURCES ${topic}_test.cpp)
endforeach()
foreach(topic clocks namespaces timers_drain timers_order timers_race)
  queen_suite(cluster_${topic}_test PROGRAM cluster_test LABELS cluster SOURCES ${topic}_test.cpp)
endforeach()
queen_unit(cluster_test deployments tenants_test.cpp timers_race_test.cpp deployment.cpp)

# The transport makes no difference to a candidate source, so one of them is enough.
queen_suite(cluster_announce_test.meshpg PROGRAM cluster_test LABELS cluster SOURCES announce_test.cpp
  ENVIRONMENT QUEEN_TEST_SOURCE=hotlist QUEEN_TEST_MESH=meshpg)
queen_suite(cluster_announce_test.slow PROGRAM cluster_test LABELS slow TIMEOUT 600
  FILTER *K34_APush* ENVIRONMENT QUEEN_TEST_PUSHES=500)
queen_suite(cluster_timers_drain_test.slow PROGRAM cluster_test LABELS slow TIMEOUT 600
  SOURCES timers_drain_test.cpp ENVIRONMENT QUEEN_TEST_TIMERS=100000)
