queen_test(store_test
  LABELS unit
  SOURCES
    pool/conninfo_test.cpp
    pool/disk_guard_test.cpp
    pool/executor_outage_test.cpp
    pool/executor_test.cpp
    pool/sqlstate_test.cpp
    pool/statement_counters_test.cpp
    schema/sql_script_test.cpp
  DEPENDS queen::store)
queen_unit(store_test counters statement_counters_test.cpp)

queen_test(store_sql_test
  LABELS sql
  SOURCES
    pool/pg_executor_test.cpp
    pool/pg_session_test.cpp
    pool/relay.cpp
    schema/installer_test.cpp
  DEPENDS queen::store queen_test_support)
queen_unit(store_sql_test executor pg_executor_test.cpp)

# It links all of the broker, because nothing else refers to the declarations that it checks.
queen_test(query_test LABELS unit
  SOURCES batcher_test.cpp query_test.cpp
  DEPENDS -Wl,--whole-archive queen::broker -Wl,--no-whole-archive queen_test_support)
