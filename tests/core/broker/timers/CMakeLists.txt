queen_test_objects(queen_timer_firing_tests SOURCES timer_firing_test.cpp DEPENDS queen::broker queen_test_support)
queen_broken_copy(timer_fired_in_silence TEST_OBJECTS queen_timer_firing_tests SOURCE broker/timers/timer_firing.cpp
  FROM "services_.announcer.arrived(queue.first, queue.second, plugin::Origin::timer, list);" TO ""
  FAILS TimerFiringTest.FiredSegmentsAreAnnouncedBeforeTheAnswerAndStaleOnesAreNot
  DEPENDS queen::broker queen_test_support)

queen_test(broker_timers_test WHOLE LABELS unit
  SOURCES $<TARGET_OBJECTS:queen_timer_firing_tests> cron_test.cpp recurrence_test.cpp sweeper_test.cpp timers_test.cpp
  DEPENDS queen::broker queen_test_support timers_class)
