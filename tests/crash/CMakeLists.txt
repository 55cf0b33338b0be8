# tests/bounds, tests/operations and tests/reload add suites to this program.
queen_test_program(crash_test DEPENDS queen::ctl queen_source_tree queen_test_support yaml-cpp Poco::Foundation)
add_dependencies(crash_test queend queenctl shipped_plugins fixture_good_options)
queen_suite(queend_crash_test PROGRAM crash_test FIRST_START LABELS crash SOURCES queend_test.cpp)
queen_suite(checker_crash_test PROGRAM crash_test LABELS crash SOURCES checker_test.cpp SLOW */sqlscan)
foreach(topic restart spool)
  queen_suite(${topic}_crash_test PROGRAM crash_test LABELS crash SOURCES ${topic}_test.cpp)
endforeach()

# Two brokers on one database, either of which dies.
queen_suite(timers_crash_test PROGRAM cluster_test LABELS crash SOURCES timers_test.cpp)
