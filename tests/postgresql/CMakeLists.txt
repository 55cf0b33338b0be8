add_library(queen_deployment_support STATIC deployment.cpp)
target_link_libraries(queen_deployment_support
  PUBLIC queen_cluster_support GTest::gmock
  PRIVATE queen_warnings)

# A real broker against PostgreSQL as it is deployed: poolers, standbys, limits and outages.
foreach(topic IN ITEMS connection outage pgbouncer replication)
  queen_test(postgresql_${topic}_test WHOLE LABELS cluster
    SOURCES ${topic}_test.cpp
    DEPENDS queen_deployment_support)
  add_dependencies(postgresql_${topic}_test queend hotlist sqlscan timers meshpg)
endforeach()

queen_test(logical_replication_test WHOLE PATHS LABELS slow
  SOURCES logical_replication_test.cpp
  DEPENDS queen_deployment_support)
add_dependencies(logical_replication_test queend shipped_plugins)
