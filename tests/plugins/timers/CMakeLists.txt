# The class alone: no host, no library.
add_library(queen_timer_world STATIC EXCLUDE_FROM_ALL timer_world.cpp)
target_link_libraries(queen_timer_world PUBLIC queen::plugin_api PRIVATE queen_warnings)
target_include_directories(queen_timer_world PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")

add_library(queen_sweeper_tests OBJECT sweeper_failure_test.cpp sweeper_test.cpp)
target_link_libraries(queen_sweeper_tests PRIVATE queen_warnings queen_timer_world timers_class GTest::gmock)
queen_test(sweeper_test LABELS unit
  SOURCES $<TARGET_OBJECTS:queen_sweeper_tests> DEPENDS queen_timer_world timers_class)
queen_property(sweeper_property SOURCES sweeper_property_test.cpp DEPENDS queen_timer_world timers_class
  RUNS "seed=1 max_success=3000 max_size=150")

# Each way in which it could be wrong, and the test that sees it.
function(broken_sweeper name from to)
  queen_broken_copy(sweeper_${name} TEST_OBJECTS queen_sweeper_property SOURCE plugins/timers/sweeper.cpp
    FROM "${from}" TO "${to}" DEPENDS queen_timer_world timers_class rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=3000 max_size=150")
endfunction()
function(broken_sweeps name from to fails)
  queen_broken_copy(sweeper_${name} TEST_OBJECTS queen_sweeper_tests SOURCE plugins/timers/sweeper.cpp
    FROM "${from}" TO "${to}" FAILS ${fails} DEPENDS queen_timer_world timers_class)
endfunction()

broken_sweeper(forgets_schedules_after_the_probe "cycle_.next_in = answer.next_in;"
  "cycle_.next_in = answer.next_in;
    earliest_.store(SteadyTime::max().time_since_epoch().count());")
broken_sweeper(counts_outages "hand_back(lane, options_.transient_backoff, answer.error);"
  "fail(lane, lane.groups.front(), options_.transient_backoff, answer.error, true);")
broken_sweeper(goes_on_after_stop "if (action.call == 0 || !stopped_) {" "if (true) {")
broken_sweeps(ignores_schedules "if (!options_.enabled || stopped_ || running_ || wake >= wake_) {"
  "if (true) {" SweeperTest.F39_ATimerScheduledHereIsFiredWhenItIsDueNotAtTheNextLook)
broken_sweeps(isolates_nothing "lane.firing.size() < 2 || !options_.isolate" "true"
  SweeperTest.F40_OnePoisonedTimerAmongTwoHundredPaysAlone)

broken_sweeps(waits_for_ever "(broken_ || now - heard_ >= kLostAfter)" "broken_"
  SweeperTest.AnAnswerThatNeverComesEndsItsCycleInTheEnd)
broken_sweeps(stays_broken "(broken_ || now - heard_ >= kLostAfter)" "now - heard_ >= 1000 * kLostAfter"
  SweeperTest.AnExceptionAtAnyCallEndsItsCycleAndTheNextBeginsAnew)
broken_sweeps(never_begins_when_slow "if (lane.got_on && half" "if (half" SweeperTest.ASlowStoreIsUsedAllTheSame)
