queen_suite(broker_ack_test PROGRAM engine_test LABELS unit
  SOURCES ack_test.cpp ../transactions/transaction_batches_test.cpp ../transactions/transaction_test.cpp)
