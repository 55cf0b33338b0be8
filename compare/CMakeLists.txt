add_subdirectory(simulator)

add_library(queen_replay STATIC
  replay/assumptions.cpp
  replay/attempts.cpp
  replay/fields.cpp
  replay/hashed_names.cpp
  replay/observations.cpp
  replay/player.cpp
  replay/queue_description.cpp
  replay/recorder.cpp
  replay/recorder_queue.cpp
  replay/recording.cpp
  replay/recording_file.cpp
  replay/replay_queue.cpp)
target_link_libraries(queen_replay PUBLIC queen_load queen::simulator PRIVATE queen_warnings Poco::Foundation)

add_library(queen_ab_report STATIC
  ab/analysis.cpp
  ab/charts.cpp
  ab/html_report.cpp
  ab/prefixes.cpp
  ab/report.cpp
  reports/page.cpp)
target_link_libraries(queen_ab_report PUBLIC queen_replay PRIVATE queen_warnings Poco::Foundation)

# The commands `ab`, `record` and `what-if` of queen-bench.
add_library(queen_compare_commands STATIC
  ab/command.cpp
  ab/fixtures.cpp
  ab/load.cpp
  ab/replay_plan.cpp
  ab/runner.cpp
  ab/setup.cpp
  replay/record_command.cpp
  what_if/charts.cpp
  what_if/command.cpp
  what_if/fewest_slots.cpp
  what_if/prediction.cpp
  what_if/report.cpp
  what_if/self_check.cpp
  what_if/setup.cpp
  what_if/study.cpp
  what_if/target.cpp)
target_link_libraries(queen_compare_commands PUBLIC queen_ab_report queen_harness PRIVATE queen_warnings Poco::Net)
queen_unit(queen_compare_commands what_if what_if)
queen_optimize_less(queen_ab_report queen_compare_commands)
