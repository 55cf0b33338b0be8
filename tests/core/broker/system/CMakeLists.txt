set(sources cluster_metrics_test.cpp cluster_shares_test.cpp counting_test.cpp missed_hints_test.cpp peer_hints_test.cpp
  recorder_test.cpp retention_test.cpp scheduler_test.cpp statistics_test.cpp
  switches_test.cpp)
queen_suite(broker_system_test PROGRAM engine_test LABELS unit SOURCES ${sources})
queen_test_objects(queen_system_tests SOURCES ${sources} DEPENDS queen::broker queen_test_support)

function(broken_system name source from to fails)
  queen_broken_copy(${name} TEST_OBJECTS queen_system_tests SOURCE broker/${source}
    FROM "${from}" TO "${to}" FAILS ${fails} DEPENDS queen::broker queen_test_support)
endfunction()

broken_system(task_outlasts_its_lease maintenance/scheduler.cpp " - kMargin" ""
  SchedulerTest.ARunIsInterruptedBeforeItsLeaseExpires)
broken_system(interrupted_task_waits maintenance/scheduler.cpp "!interrupted)" "true)"
  SchedulerTest.ARunIsInterruptedBeforeItsLeaseExpires)
broken_system(retention_restarts_its_list retention/retention.cpp "more ? after : " ""
  RetentionTaskTest.TheNextRunContinuesAfterTheCap)
