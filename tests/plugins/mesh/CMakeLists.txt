# The classes alone: no host, no library. Sockets are the real ones of the loopback, time is moved by hand.
add_library(mesh_tests OBJECT EXCLUDE_FROM_ALL hint_json_test.cpp options_test.cpp outbox_test.cpp proof_test.cpp
  wire_test.cpp handshake_test.cpp hostile_test.cpp network_test.cpp old_peer_test.cpp mesh_test.cpp)
target_link_libraries(mesh_tests PRIVATE queen_warnings mesh_class GTest::gtest)
target_include_directories(mesh_tests PRIVATE "${PROJECT_SOURCE_DIR}/tests")
queen_test(mesh_test LABELS unit SOURCES $<TARGET_OBJECTS:mesh_tests> DEPENDS mesh_class)

# What must be noticed.
function(mesh_broken_copy name file from to)
  queen_broken_copy(mesh_${name} TEST_OBJECTS mesh_tests SOURCE plugins/mesh/${file} FROM "${from}" TO "${to}"
    FAILS ${ARGN} DEPENDS mesh_class)
endfunction()
mesh_broken_copy(believes_any_answer incoming.cpp "answer_mac(options.secret, exchange))" "reading_.mac())"
  Handshake.AnAnswerForAnotherBrokerIsWorthNothing)
mesh_broken_copy(is_a_witness_for_itself proof.cpp "exchange.dialler_instance, exchange.acceptor_instance"
  "exchange.dialler" Handshake.ABrokerIsNoWitnessForItself)
mesh_broken_copy(keeps_what_is_stale outbox.cpp "    gone = discard(queue);\n" ""
  OutboxTest.ME8_WhatWaitedIsDiscardedWhenTheConnectionChanges)
mesh_broken_copy(queues_without_end outbox.cpp "queue.frames.size() >= options_.send_queue" "false"
  OutboxTest.ME9_AFullQueueDropsAndCounts)
mesh_broken_copy(reads_on_in_a_flood incoming.cpp "        paused_ = true;\n" ""
  Hostile.AFloodWaitsInsteadOfDrowningTheBroker)
mesh_broken_copy(a_fresh_budget_for_each_connection budget.cpp "auto& budget = all_[owner];\n    if (budget == nullptr) {" "auto& budget = all_[owner];\n    if (true) {"
  "Hostile.WhoDialsAgainHasTheBudgetItHadBefore;MeshBudgets.OneOwnerHasOneHoweverOftenItComesAndItIsForgottenWhenItIsFull")
