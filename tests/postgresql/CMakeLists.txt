# A real broker against PostgreSQL as it is deployed: poolers, standbys, limits and outages.
foreach(topic connection outage pgbouncer replication)
  queen_suite(postgresql_${topic}_test PROGRAM cluster_test LABELS cluster SOURCES ${topic}_test.cpp)
endforeach()
queen_suite(logical_replication_test PROGRAM cluster_test LABELS slow SOURCES logical_replication_test.cpp)
queen_unit(cluster_test deployments postgresql)

# The tests of tests/sql on the newest supported PostgreSQL. conda-forge has no plpgsql_check.
add_test(NAME sql_on_postgresql_18
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/on-version" 18
    "${CMAKE_CTEST_COMMAND}" --test-dir "${PROJECT_BINARY_DIR}/tests/sql" --verbose
    --no-tests=error -L "^(sql|slow)$" -E plpgsql_check)
set_tests_properties(sql_on_postgresql_18 PROPERTIES LABELS slow SKIP_RETURN_CODE 77 TIMEOUT 3600)
add_dependencies(tests_slow tests_sql)

# A minor release can reject a migration that the installed one accepts.
add_test(NAME schema_on_newest_postgresql_15
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/on-version" 15
    "${CMAKE_CTEST_COMMAND}" --test-dir "${PROJECT_BINARY_DIR}/tests/sql" --verbose
    --no-tests=error -R "schema|upgrade" -E plpgsql_check)
set_tests_properties(schema_on_newest_postgresql_15 PROPERTIES LABELS slow SKIP_RETURN_CODE 77 TIMEOUT 1800)
