queen_suite(broker_push_test PROGRAM engine_test LABELS unit
  SOURCES group_commit_test.cpp push_test.cpp spool_test.cpp)
