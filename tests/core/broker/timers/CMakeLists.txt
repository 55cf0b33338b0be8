queen_test_objects(queen_timer_firing_tests SOURCES timer_firing_test.cpp DEPENDS queen::broker queen_test_support)
queen_broken_copy(timer_fired_in_silence TEST_OBJECTS queen_timer_firing_tests SOURCE broker/timers/timer_firing.cpp
  FROM "services_.announcer.arrived(queue.first, queue.second, plugin::Origin::timer, list);" TO ""
  FAILS TimerFiringTest.FiredSegmentsAreAnnouncedBeforeTheAnswerAndStaleOnesAreNot
  DEPENDS queen::broker queen_test_support)

queen_suite(broker_timers_test PROGRAM engine_test LABELS unit
  SOURCES cron_test.cpp recurrence_test.cpp sweeper_test.cpp timer_firing_test.cpp timers_test.cpp)
