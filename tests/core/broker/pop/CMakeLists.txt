queen_suite(pop_test PROGRAM engine_test LABELS unit
  SOURCES pop_fill_test.cpp pop_gather_test.cpp pop_test.cpp reseed_pages_test.cpp
    source_order_test.cpp)

queen_property(broker_waiting_property SOURCES waiting_property_test.cpp DEPENDS queen::broker
  RUNS "seed=1 max_success=20000 max_size=60")

function(broken_waiting name source from to)
  queen_broken_copy(${name} TEST_OBJECTS queen_broker_waiting_property SOURCE broker/${source}
    FROM "${from}" TO "${to}" DEPENDS queen::broker rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=60000 max_size=60")
endfunction()

broken_waiting(ticket_after_the_poll pop/long_poll.cpp "const auto until =" "parking.ticket(*place); const auto until =")
broken_waiting(park_ignores_the_ticket long_polling/parking.cpp "closed() || scope.version != place.ticket_" "closed()")
broken_waiting(hold_ignores_the_ticket long_polling/parking.cpp "closed() || place.scope_.version != place.ticket_" "closed()")
broken_waiting(held_pop_keeps_its_wake pop/long_poll.cpp "has_value()) && held)" "has_value()) && false)")
broken_waiting(timeout_drops_what_was_held pop/long_poll.cpp "!woken && !held" "!woken")
broken_waiting(no_chained_wake pop/long_poll.cpp "outcome.more || outcome.over" "outcome.over")
broken_waiting(abandoned_pop_keeps_its_wake pop/long_poll.cpp "parking.pass_on(*place); // the wake-up" "//")
broken_waiting(coalesced_wake_is_dropped long_polling/parking.cpp "if (!gate->pending) {" "if (false) {")
broken_waiting(no_floor_timer long_polling/parking.cpp "++scope.attempt;" "return;")
