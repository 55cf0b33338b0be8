queen_test_objects(queen_maintenance_tests
  SOURCES retention_test.cpp scheduler_test.cpp
  DEPENDS queen::broker_maintenance)
queen_test(broker_maintenance_test LABELS unit
  SOURCES $<TARGET_OBJECTS:queen_maintenance_tests> DEPENDS queen::broker_maintenance)

# What the tests would not notice is not tested.
function(broken_maintenance name source from to)
  queen_broken_copy(${name} TEST_OBJECTS queen_maintenance_tests SOURCE broker/maintenance/${source}
    FROM "${from}" TO "${to}" FAILS ${ARGN} DEPENDS queen::broker_maintenance)
endfunction()

broken_maintenance(turn_outlasts_its_lease scheduler.cpp "lease_of(task.task.period) - kMargin" "lease_of(task.task.period)"
  SchedulerTest.F24_ATurnIsOverBeforeItsLeaseIs)
broken_maintenance(cut_short_waits_a_period scheduler.cpp "fence, !cut_short," "fence, true,"
  SchedulerTest.F24_ATurnIsOverBeforeItsLeaseIs)
broken_maintenance(never_left_alone retention.cpp "const bool alone = turn_ < found->second.until" "const bool alone = false"
  RetentionTaskTest.WhatLosesNothingIsLeftAloneForLongerAndLonger)
broken_maintenance(aged_left_alone retention.cpp "entry.cutoff && entry.key.oldest_at < *entry.cutoff" "false"
  RetentionTaskTest.WhatThePlainLimitTakesIsNeverLeftAlone)
broken_maintenance(front_keeps_its_place retention.cpp "last_page ? std::nullopt : page_end" "std::nullopt"
  RetentionTaskTest.ATurnLooksAtSoManyAndTheNextOneGoesOnBehindThem)
