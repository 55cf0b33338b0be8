queen_test(bench_test WHOLE LABELS unit
  SOURCES latency_test.cpp messages_test.cpp verifier_test.cpp workload_test.cpp
  DEPENDS queen_load)

add_test(NAME bench.soak_ledger COMMAND /usr/bin/python3 -B -m unittest -v soak_ledger_test
  WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
set_tests_properties(bench.soak_ledger PROPERTIES LABELS unit
  ENVIRONMENT "PYTHONPATH=${PROJECT_SOURCE_DIR}/clients/bench")

# Short runs against real brokers. They check counts and verification, never speed.
queen_test_program(bench_commands_test PATHS DEPENDS queen_ab_report queen_sweep queen_test_support)
add_dependencies(bench_commands_test queen-bench package-history)
queen_suite(bench_run_test PROGRAM bench_commands_test LABELS slow SOURCES run_test.cpp)
queen_suite(bench_ab_test PROGRAM bench_commands_test LABELS slow SOURCES ab_test.cpp replay_test.cpp)
queen_suite(bench_sweep_test PROGRAM bench_commands_test LABELS http SOURCES sweep_test.cpp
  ARGUMENTS --gtest_filter=-*.NoRouteGrows*)
queen_suite(bench_sweep_test.routes PROGRAM bench_commands_test LABELS slow TIMEOUT 900
  ARGUMENTS --gtest_filter=Sweep.NoRouteGrows*)
queen_suite(bench_chaos_test PROGRAM bench_commands_test LABELS crash SOURCES chaos_test.cpp)
