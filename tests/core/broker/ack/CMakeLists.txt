queen_test(broker_ack_test WHOLE LABELS unit
  SOURCES ack_test.cpp ../transactions/transaction_batches_test.cpp ../transactions/transaction_test.cpp
  DEPENDS queen::broker queen_test_support)
