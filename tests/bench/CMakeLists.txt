queen_test(bench_test LABELS unit
  SOURCES latency_test.cpp messages_test.cpp verifier_test.cpp workload_test.cpp
  DEPENDS queen_load)

queen_python_test(bench.soak_ledger soak_ledger_test LABELS project PATH clients/bench)

# Short runs against real brokers. They check counts and verification, never speed.
queen_test_program(bench_commands_test DEPENDS queen_ab_report queen_sweep queen_test_support)
add_dependencies(bench_commands_test queen-bench package-history)
queen_suite(bench_run_test PROGRAM bench_commands_test LABELS slow SOURCES run_test.cpp)
queen_suite(bench_sweep_test PROGRAM bench_commands_test LABELS http SOURCES sweep_test.cpp
  SLOW Sweep.NoRouteGrows* TIMEOUT 1200)
queen_suite(bench_chaos_test PROGRAM bench_commands_test LABELS crash SOURCES chaos_test.cpp)
