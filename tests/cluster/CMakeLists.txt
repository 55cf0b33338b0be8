add_library(queen_cluster_support STATIC cluster.cpp tcp_proxy.cpp)
target_link_libraries(queen_cluster_support
  PUBLIC queen_test_support queen::model GTest::gtest
  PRIVATE queen_warnings)

queen_test(cluster_announce_test EACH_SOURCE LABELS cluster
  SOURCES announce_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(cluster_announce_test queend mesh meshpg timers)
add_test(NAME cluster_announce_test.slow COMMAND cluster_announce_test "--gtest_filter=*K34_APush*")
set_tests_properties(cluster_announce_test.slow PROPERTIES
  LABELS slow TIMEOUT 600 ENVIRONMENT "QUEEN_TEST_PUSHES=500")
# Over the database as well. What carries a hint is nothing to a source: one of them is enough.
add_test(NAME cluster_announce_test.meshpg COMMAND cluster_announce_test)
set_tests_properties(cluster_announce_test.meshpg PROPERTIES
  LABELS cluster TIMEOUT 300 ENVIRONMENT "QUEEN_TEST_SOURCE=hotlist;QUEEN_TEST_MESH=meshpg")

# Clusters of their own, on one server.
queen_test(cluster_links_test EACH_SOURCE LABELS cluster
  SOURCES links_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(cluster_links_test queend mesh)

# Brokers of several tenants, and one that knows of none.
queen_test(cluster_tenants_test EACH_SOURCE LABELS cluster
  SOURCES tenants_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(cluster_tenants_test queend mesh)

# What is withheld for a while.
queen_test(cluster_delays_test EACH_SOURCE LABELS cluster
  SOURCES delays_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(cluster_delays_test queend mesh hotlist sqlscan)

# Timers, with pops of both brokers.
queen_test(cluster_timers_test EACH_SOURCE LABELS cluster
  SOURCES timers_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(cluster_timers_test queend mesh timers)

# What comes out: all of it once, as the answers said, in which order.
foreach(what IN ITEMS drain race order)
  queen_test(cluster_timers_${what}_test WHOLE LABELS cluster
    SOURCES timers_${what}_test.cpp
    DEPENDS queen_cluster_support)
  add_dependencies(cluster_timers_${what}_test queend mesh timers hotlist sqlscan)
endforeach()
add_test(NAME cluster_timers_drain_test.slow COMMAND cluster_timers_drain_test)
set_tests_properties(cluster_timers_drain_test.slow PROPERTIES
  LABELS slow TIMEOUT 600 ENVIRONMENT "QUEEN_TEST_TIMERS=100000")

# Brokers in network namespaces of their own, where that is permitted.
queen_test(cluster_namespaces_test WHOLE LABELS cluster
  SOURCES namespaces_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(cluster_namespaces_test queend mesh hotlist sqlscan)

# Brokers with clocks of their own.
queen_test(cluster_clocks_test LABELS cluster
  SOURCES clocks_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(cluster_clocks_test queend mesh timers hotlist sqlscan)
