# A real broker against PostgreSQL as it is deployed: poolers, standbys, limits and outages.
foreach(topic connection outage pgbouncer replication)
  queen_suite(postgresql_${topic}_test PROGRAM cluster_test LABELS cluster SOURCES ${topic}_test.cpp)
endforeach()
queen_suite(logical_replication_test PROGRAM cluster_test LABELS slow SOURCES logical_replication_test.cpp)
queen_unit(cluster_test deployments postgresql)
