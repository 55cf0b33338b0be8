queen_test(kv_test WHOLE LABELS cluster
  SOURCES kv_test.cpp locks_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(kv_test queend mesh hotlist sqlscan)
