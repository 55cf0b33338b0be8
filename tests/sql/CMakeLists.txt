# The fixtures of the SQL tests. The private cluster comes from tests/support.
add_library(queen_sql_test_support STATIC
  property_session.cpp
  sql_fixture.cpp)
target_link_libraries(queen_sql_test_support
  PUBLIC queen_test_support GTest::gtest
  PRIVATE queen::base queen::model PostgreSQL::PostgreSQL queen_warnings)

# The dumps of the released schemas.
set(dumps "${CMAKE_CURRENT_BINARY_DIR}/dumps")
file(GLOB archives CONFIGURE_DEPENDS upgrade/*.tar.xz)
foreach(archive IN LISTS archives)
  file(ARCHIVE_EXTRACT INPUT "${archive}" DESTINATION "${dumps}")
endforeach()

queen_test_program(sql_test
  SOURCES
    ack_letters_test.cpp
    ack_test.cpp
    bad_messages_test.cpp
    batch_test.cpp
    bundle_test.cpp
    cleanup_test.cpp
    configure_test.cpp
    consume_test.cpp
    dedup_index_test.cpp
    deliveries_model_test.cpp
    deliveries_progress_test.cpp
    deliveries_test.cpp
    jobs_model_test.cpp
    jobs_plan_test.cpp
    jobs_race_test.cpp
    delivery_limits_test.cpp
    groups_plan_test.cpp
    groups_property_test.cpp
    groups_race_test.cpp
    groups_seek_test.cpp
    groups_test.cpp
    conflation_property_test.cpp
    conflation_test.cpp
    dlq_test.cpp
    encryption_test.cpp
    install_test.cpp
    kv_version_test.cpp
    large_queue_stats_test.cpp
    messages_plan_test.cpp
    messages_property_test.cpp
    partition_keys_test.cpp
    pop_test.cpp
    pop_plan_test.cpp
    pop_property_test.cpp
    pop_race_test.cpp
    pop_scan_test.cpp
    push_test.cpp
    push_race_test.cpp
    push_vouch_test.cpp
    queues_test.cpp
    resources_property_test.cpp
    resources_test.cpp
    reseed_test.cpp
    retention_lease_test.cpp
    retention_plan_test.cpp
    retention_race_test.cpp
    retention_shared_test.cpp
    retention_test.cpp
    shared_locks_test.cpp
    starvation_test.cpp
    subscription_test.cpp
    system_test.cpp
    tasks_test.cpp
    timers_fire_test.cpp
    timers_plan_test.cpp
    timers_race_test.cpp
    timers_test.cpp
    transaction_race_test.cpp
    transaction_test.cpp
  DEPENDS queen_sql_test_support queen::model)
queen_unit(sql_test second ack_test.cpp conflation_property_test.cpp dlq_test.cpp)
queen_unit(sql_test third groups_property_test.cpp resources_property_test.cpp)

set(mutation_checks "*.EveryBrokenVariantIsFalsified:*/Broken*.IsCaught/*")
set(further_seeds JobsModel.*/2 JobsModel.*/4 JobsModel.*/6 JobsModel.*/7
  ConsumeHistory.*/2 ConsumeHistory.*/3 ConsumeHistory.*/4 ConsumeHistory.*/5
  DeliveryModel.*/1 DeliveryModel.*/2 DeliveryModel.*/3 DeliveryModel.*/5
  DeliveryProgress.*/1 DeliveryProgress.*/2 DeliveryProgress.*/3 DeliveryProgress.*/5 DeliveryProgress.*/6
  DeliveryProgress.*/7)
list(TRANSFORM further_seeds PREPEND Seeds/)
list(JOIN further_seeds ":" further_seeds)
queen_suite(sql_test PROGRAM sql_test LABELS sql TIMEOUT 1500 FILTER "-${mutation_checks}:*Plan.*"
  SLOW ${further_seeds})
queen_suite(sql_test.many_seeds PROGRAM sql_test LABELS slow TIMEOUT 1500 FILTER "*Property.*-${mutation_checks}"
  ENVIRONMENT QUEEN_MANY_SEEDS=1)
queen_suite(sql_test.plans PROGRAM sql_test LABELS sql TIMEOUT 1500 FILTER *Plan.* SLOW ReseedPlan.F5*)
queen_suite(sql_test.mutations_apply PROGRAM sql_test LABELS sql FILTER "${mutation_checks}"
  ENVIRONMENT QUEEN_ONLY_APPLY_MUTATIONS=1)

if(QUEEN_BUILD_MUTATIONS)
  queen_label_program(sql_test mutation)
  add_test(NAME broken_copy.sql_test COMMAND sql_test "--gtest_filter=${mutation_checks}")
  set_tests_properties(broken_copy.sql_test PROPERTIES LABELS mutation TIMEOUT 1500)
endif()

queen_test_program(sql_schema_test SOURCES schema/schema_test.cpp DEPENDS queen_sql_test_support)
queen_suite(sql_schema_test PROGRAM sql_schema_test LABELS sql FILTER -*.PlpgsqlCheck*)
queen_suite(sql_plpgsql_check PROGRAM sql_schema_test LABELS sql FILTER *.PlpgsqlCheck*)

queen_test(sql_scaling_test LABELS slow TIMEOUT 300
  SOURCES scaling_test.cpp DEPENDS queen_sql_test_support)

queen_test_program(sql_property_test DEPENDS queen_sql_test_support queen::broker rapidcheck)

# sql_property(<what> <few> <many> <max_size>): the properties run `few` cases, and `many` as a slow test.
function(sql_property what few many size)
  set(suite PROGRAM sql_property_test SOURCES ${what}_property_test.cpp)
  queen_suite(sql_${what}_property_test ${suite} LABELS sql
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=${few} max_size=${size}")
  queen_suite(sql_${what}_property_test.slow ${suite} LABELS slow
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=${many} max_size=${size}")
endfunction()

# broken_sql(<what> RC_PARAMS <text> [FILTER <of the properties>] BREAKS <name>...)
# sql_<what>_property_test over procedures with one of its breaks at a time: it has to be falsified.
function(broken_sql what)
  if(NOT QUEEN_BUILD_MUTATIONS)
    return()
  endif()
  queen_label_program(sql_property_test mutation)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "" "RC_PARAMS;FILTER" "BREAKS")
  set(command sql_property_test --sources=tests/sql/${what}_property_test.cpp --gtest_fail_fast)
  if(ARG_FILTER)
    list(APPEND command "--gtest_filter=${ARG_FILTER}")
  endif()
  foreach(broken IN LISTS ARG_BREAKS)
    add_test(NAME broken_copy.${what}_sql_${broken} COMMAND ${command})
    set_tests_properties(broken_copy.${what}_sql_${broken} PROPERTIES LABELS mutation TIMEOUT 300
      PASS_REGULAR_EXPRESSION "Falsifiable after"
      ENVIRONMENT "QUEEN_BREAK=${broken};RC_PARAMS=${ARG_RC_PARAMS} noshrink=1")
  endforeach()
endfunction()

# Two brokers' caches over the procedures, as they are and with each condition of a vouch left out.
sql_property(dedup 50 200 150)
broken_sql(dedup RC_PARAMS "seed=1 max_success=4000 max_size=200" BREAKS from end stamp suspects index)

# The ack procedures against a model, as they are and with something wrong.
sql_property(ack 25 100 40)
broken_sql(ack RC_PARAMS "seed=1 max_success=2000 max_size=40" FILTER AckSql.AcksWhileARetryIsDelayed
  BREAKS delay undelayed)
broken_sql(ack RC_PARAMS "seed=1 max_success=2000 max_size=40" FILTER -AckSql.AcksWhileARetryIsDelayed
  BREAKS attempt budget charged_head clamp expired fresh gap half_done handed_back owner
    retry_charges stays tie unasked)
broken_sql(ack RC_PARAMS "seed=1 max_success=2000 max_size=40" FILTER AckSql.ARunOfKnownOffsets*
  BREAKS run_begun run_expired run_implied)

# What a step of retention may and must remove, and copies of the procedures without a condition.
sql_property(retention 37 150 120)
broken_sql(retention RC_PARAMS "seed=1 max_success=2000 max_size=150"
  BREAKS registered slowest whole younger completed_younger bound more oldest hashes first_push first_short_push books
    shared_slowest shared_more)

# Transactions against a model, as they are and with something wrong.
sql_property(transaction 10 40 40)
broken_sql(transaction RC_PARAMS "seed=1 max_success=10000 max_size=40"
  BREAKS batch_acks batch_partly batch_segments duplicate grouped guard holder implied letters once own_leases refused undelivered)

# Timers against a model, as they are and with something wrong.
sql_property(timers 15 60 80)
broken_sql(timers RC_PARAMS "seed=1 max_success=2000 max_size=80"
  BREAKS guard guard_time guard_token reset token whole released deleted now lease counted handed
    in_hand budget)

# The database of the first release under this version, and under several brokers of it at once.
queen_test(upgrade_test LABELS sql TIMEOUT 900
  SOURCES upgrade/schema_5_test.cpp upgrade/schema_6_test.cpp upgrade/schema_7_test.cpp
    upgrade/schema_8_test.cpp upgrade/schema_9_test.cpp upgrade/schema_10_test.cpp
    upgrade/schema_11_test.cpp upgrade/schema_12_test.cpp upgrade/schema_13_test.cpp upgrade/schema_14_test.cpp
    upgrade/upgrade_test.cpp
  DEPENDS queen_sql_test_support queen::store queen::model)
add_dependencies(upgrade_test queend hotlist fairshare timers sqlscan)
