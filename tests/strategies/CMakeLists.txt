# These tests use the brokers and drivers of tests/clients, and the library that clients.build compiles.
queen_add_plugin(unfair unfair.cpp)
queen_label_program(unfair sdk)
queen_label_program(fixture_regions sdk)
queen_label_program(fixture_moody sdk)
set_target_properties(unfair PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}")

foreach(name IN ITEMS priorities libraries guide recording replay what_if plugins scripts guard cluster shares)
  queen_python_test(strategies.${name} ${name}_test BROKER LIBRARIES LABELS sdk
    PATH tests/clients ENVIRONMENT "QUEEN_BENCH=$<TARGET_FILE:queen-bench>")
endforeach()
set_property(TEST strategies.what_if strategies.plugins APPEND PROPERTY ENVIRONMENT
  "QUEEN_UNFAIR_PLUGIN=$<TARGET_FILE:unfair>" "QUEEN_REGIONS_PLUGIN=$<TARGET_FILE:fixture_regions>"
  "QUEEN_MOODY_PLUGIN=$<TARGET_FILE:fixture_moody>")
set_tests_properties(strategies.libraries strategies.plugins PROPERTIES FIXTURES_REQUIRED clients_build)
set_tests_properties(strategies.replay strategies.shares PROPERTIES LABELS slow TIMEOUT 900 RUN_SERIAL TRUE)

add_test(NAME strategies.lint COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/lint")
set_tests_properties(strategies.lint PROPERTIES LABELS sdk TIMEOUT 300)
queen_share_mypy_cache(strategies.lint)
