queen_test(broker_push_test WHOLE LABELS unit
  SOURCES group_commit_test.cpp push_test.cpp spool_test.cpp
  DEPENDS queen::broker queen_test_support)
