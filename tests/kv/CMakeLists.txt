queen_suite(kv_test PROGRAM cluster_test LABELS cluster SOURCES kv_test.cpp locks_test.cpp)
