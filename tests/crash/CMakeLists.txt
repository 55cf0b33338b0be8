queen_test(queend_crash_test LABELS crash
  SOURCES checker_test.cpp queend_test.cpp restart_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(queend_crash_test queend hotlist timers sqlscan fixture_good_options)

# Two brokers on one database, either of which dies.
queen_test(timers_crash_test WHOLE LABELS crash
  SOURCES timers_test.cpp
  DEPENDS queen_cluster_support)
add_dependencies(timers_crash_test queend hotlist timers sqlscan)

queen_test(spool_crash_test WHOLE LABELS crash
  SOURCES spool_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(spool_crash_test queend hotlist timers sqlscan)
