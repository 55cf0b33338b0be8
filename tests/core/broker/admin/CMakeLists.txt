set(sources announce_test.cpp cursor_watcher_test.cpp dead_letters_test.cpp message_browser_test.cpp)
queen_suite(admin_test PROGRAM engine_test LABELS unit SOURCES ${sources})
queen_test_objects(queen_admin_tests SOURCES ${sources} DEPENDS queen::broker queen_test_support)

function(broken_admin name source from to fails)
  queen_broken_copy(${name} TEST_OBJECTS queen_admin_tests SOURCE broker/${source}
    FROM "${from}" TO "${to}" FAILS ${fails} DEPENDS queen::broker queen_test_support)
endfunction()

broken_admin(replay_hides_a_lost_response dead_letters/replay.cpp
  "may_have_committed(moved.error()) ?" "false ?"
  DeadLetters.ALostResponseLeavesTheOutcomeUnknown)
broken_admin(replay_stores_an_envelope dead_letters/replay.cpp
  "decrypt(letter.payload, true," "decrypt(letter.payload, false,"
  DeadLetters.APayloadThatCannotBeConvertedStays)
broken_admin(message_found_by_its_hash messages/message_browser.cpp
  "frame->transaction_id == address.transaction_id" "true" Messages.AHashCollisionFindsNothing)

queen_property(shared_reads_property SOURCES shared_reads_property_test.cpp DEPENDS queen::broker
  RUNS "seed=1 max_success=2000" TIMEOUT 120)
queen_broken_copy(shared_reads_without_a_limit TEST_OBJECTS queen_shared_reads_property
  SOURCE broker/shared_reads.cpp FROM "running_ < kAtOnce && " TO ""
  DEPENDS queen::broker rapidcheck ENVIRONMENT "RC_PARAMS=seed=1 max_success=2000")
