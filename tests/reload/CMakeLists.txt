queen_test(routing_test WHOLE LABELS unit
  SOURCES canary_history_test.cpp experiment_test.cpp routing_test.cpp
  DEPENDS queen::broker queen::settings)

queen_test(reload_test WHOLE LABELS plugin SLOW *.TheMeshIsSwapped*
  SOURCES reload_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(reload_test queend queenctl hotlist fairshare sqlscan ranked timers mesh meshpg
  fixture_plain_c fixture_bad_create fixture_mesh_bad_start)

add_test(NAME reload_test.hundred_swaps COMMAND reload_test --gtest_filter=*UnderLoad*)
set_tests_properties(reload_test.hundred_swaps PROPERTIES
  LABELS slow TIMEOUT 900 ENVIRONMENT QUEEN_SWAP_ROUNDS=100)
queen_label_program(reload_test slow)

# The swap uses the plugin that tests/abi builds out of tree, against the installed package.
set_tests_properties(reload_test reload_test.hundred_swaps PROPERTIES FIXTURES_REQUIRED vendor_same_compiler)
set_property(TEST reload_test reload_test.hundred_swaps APPEND PROPERTY ENVIRONMENT
  "QUEEN_SWAP_PLUGIN=${CMAKE_BINARY_DIR}/tests/abi/vendor_same_compiler/build/acme_recent.so")
