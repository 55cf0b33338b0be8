queen_test(broker_enqueue_test WHOLE LABELS unit
  SOURCES functions_test.cpp pending_limits_test.cpp relay_test.cpp
  DEPENDS queen::broker queen_test_support)
