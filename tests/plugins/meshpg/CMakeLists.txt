# The class alone; its database is a real one. One entry for all: they share the server.
add_library(meshpg_tests OBJECT EXCLUDE_FROM_ALL channel_test.cpp outbox_test.cpp)
queen_unit(meshpg_tests outbox outbox_test.cpp)
target_link_libraries(meshpg_tests PRIVATE queen_warnings meshpg_class queen_test_support GTest::gtest)
target_include_directories(meshpg_tests PRIVATE "${PROJECT_SOURCE_DIR}/tests")
queen_test(meshpg_test LABELS sql SOURCES $<TARGET_OBJECTS:meshpg_tests> DEPENDS meshpg_class queen_test_support)

# What must be noticed.
function(meshpg_broken_copy name from to)
  queen_broken_copy(meshpg_${name} TEST_OBJECTS meshpg_tests SOURCE plugins/meshpg/channel.cpp FROM "${from}" TO "${to}"
    FAILS ${ARGN} DEPENDS meshpg_class queen_test_support)
endfunction()
meshpg_broken_copy(hears_itself "reading_.instance() == instance_" "reading_.instance().empty()"
  ChannelTest.HintsOfEveryKindReachTheOtherAndNobodyHearsItself)
meshpg_broken_copy(drowns_in_a_flood "if (left < static_cast<double>(hints))" "if (rate < 0)"
  ChannelTest.AFloodIsDroppedBecauseItCannotWaitAndLookedForOnce)
meshpg_broken_copy(one_bucket_for_all "allowances_.try_emplace(sender," "allowances_.try_emplace(0,"
  ChannelTest.AFloodIsDroppedBecauseItCannotWaitAndLookedForOnce)
