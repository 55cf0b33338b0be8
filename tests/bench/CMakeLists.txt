queen_test(bench_test WHOLE LABELS unit
  SOURCES latency_test.cpp messages_test.cpp verifier_test.cpp workload_test.cpp
  DEPENDS queen_load)

# Short runs against real brokers. They check counts and verification, never speed.
queen_test(bench_run_test PATHS LABELS http
  SOURCES run_test.cpp
  DEPENDS queen_load queen_test_support)
add_dependencies(bench_run_test queen-bench)

queen_test(bench_ab_test WHOLE PATHS LABELS http
  SOURCES ab_test.cpp replay_test.cpp
  DEPENDS queen_ab_report queen_test_support)
add_dependencies(bench_ab_test queen-bench package-history)

queen_test(bench_chaos_test PATHS LABELS crash
  SOURCES chaos_test.cpp
  DEPENDS queen::app)
add_dependencies(bench_chaos_test queen-bench)

queen_test(bench_sweep_test PATHS LABELS http
  SOURCES sweep_test.cpp
  DEPENDS queen_sweep)
add_dependencies(bench_sweep_test queen-bench)
