queen_property(broker_reseed_property SOURCES reseed_property_test.cpp DEPENDS queen::broker
  RUNS "seed=1 max_success=20000 max_size=60")

function(broken_reseed name from to)
  queen_broken_copy(reseed_${name} TEST_OBJECTS queen_broker_reseed_property
    SOURCE broker/candidates/reseed.cpp FROM "${from}" TO "${to}" DEPENDS queen::broker rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=20000 max_size=60")
endfunction()

broken_reseed(starts_inside_the_call "co_await switch_to(workers_);" "")
broken_reseed(continues_after_close " && !closed()" "")
broken_reseed(keeps_its_slot "--stats_.walking;" "")
broken_reseed(runs_too_many "stats_.walking < options_.parallel" "true")
broken_reseed(repeats_its_first_page "scan.query.after = page->next;" "")
