# tests/strategies has the recordings and predictions of real workers.
queen_suite(bench_ab_test PROGRAM bench_commands_test LABELS slow SOURCES ab_test.cpp replay_test.cpp
  FILTER -Replay.AbRunsAFile*)
queen_suite(bench_ab_test.recording PROGRAM bench_commands_test LABELS plugin FILTER Replay.AbRunsAFile*)
