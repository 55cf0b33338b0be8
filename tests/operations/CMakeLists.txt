# Backup, restore, doctor, shell completion and the monitoring files.
queen_suite(operations_test PROGRAM crash_test LABELS cluster SOURCES backup_test.cpp doctor_test.cpp packaging_test.cpp)

add_test(NAME operations.alerts COMMAND promtool test rules alerts_test.yaml broker_alerts_test.yaml
  WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
set_tests_properties(operations.alerts PROPERTIES LABELS project TIMEOUT 60)

# jemalloc prints its options at exit. They are missing if the linker drops the library or hides
# the broker's malloc_conf.
if(NOT QUEEN_SANITIZE)
  add_test(NAME operations.allocator COMMAND queend --version)
  queen_label_program(queend unit)
  set_tests_properties(operations.allocator PROPERTIES LABELS unit
    ENVIRONMENT MALLOC_CONF=stats_print:true
    PASS_REGULAR_EXPRESSION "opt.narenas: 4\n.*opt.background_thread: true")
endif()
