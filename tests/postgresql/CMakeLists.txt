# A real broker against PostgreSQL as it is deployed: poolers, standbys, limits and outages.
queen_test(postgresql_test WHOLE LABELS cluster
  SOURCES connection_test.cpp deployment.cpp outage_test.cpp pgbouncer_test.cpp replication_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(postgresql_test queend hotlist sqlscan timers meshpg)
