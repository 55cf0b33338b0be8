queen_test(routing_test LABELS unit
  SLOW_IF_SANITIZED *.TheSameSourceInBothArms*:Guard.RarelyStops*:Guard.SoonStopsAnArmThatStarves*
  SOURCES canary_history_test.cpp experiment_test.cpp routing_test.cpp targets_test.cpp
  DEPENDS queen::broker queen::settings)
queen_label_program(routing_test slow)
add_test(NAME routing_test.false_stops COMMAND routing_test --gtest_filter=Guard.RarelyStopsEqualArms)
set_tests_properties(routing_test.false_stops PROPERTIES LABELS slow TIMEOUT 900 ENVIRONMENT QUEEN_GUARD_RUNS=150)

queen_suite(reload_test PROGRAM crash_test LABELS plugin SOURCES reload_test.cpp SLOW *.TheMeshIsSwapped*)
queen_suite(reload_test.hundred_swaps PROGRAM crash_test LABELS slow TIMEOUT 900 SOURCES reload_test.cpp
  FILTER *UnderLoad* ENVIRONMENT QUEEN_SWAP_ROUNDS=100)
add_dependencies(crash_test fixture_plain_c fixture_bad_create fixture_mesh_bad_start)

# The swap uses the plugin that tests/abi builds out of tree, against the installed package.
set_tests_properties(reload_test reload_test.hundred_swaps PROPERTIES FIXTURES_REQUIRED vendor_same_compiler)
set_property(TEST reload_test reload_test.hundred_swaps APPEND PROPERTY ENVIRONMENT
  "QUEEN_SWAP_PLUGIN=${CMAKE_BINARY_DIR}/tests/abi/vendor_same_compiler/build/acme_recent.so")
