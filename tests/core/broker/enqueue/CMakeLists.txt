queen_suite(broker_enqueue_test PROGRAM engine_test LABELS unit
  SOURCES functions_test.cpp pending_limits_test.cpp relay_test.cpp)
