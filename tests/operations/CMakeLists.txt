# Backup, restore, doctor, shell completion and the monitoring files.
queen_test(operations_test WHOLE PATHS LABELS cluster
  SOURCES backup_test.cpp doctor_test.cpp packaging_test.cpp
  DEPENDS queen::ctl queen_source_tree queen_test_support yaml-cpp Poco::Foundation)
add_dependencies(operations_test queend queenctl shipped_plugins)
