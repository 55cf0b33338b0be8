# Real brokers on a full disk, with slow readers and with a blocked log.
queen_test(bounds_test LABELS crash
  SOURCES disk_test.cpp log_test.cpp responses_test.cpp
  DEPENDS queen::ctl queen_test_support)
add_dependencies(bounds_test queend queenctl hotlist timers sqlscan)
target_compile_definitions(bounds_test PRIVATE QUEEN_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
