# clients.build installs the TypeScript compiler, and compiles the library.
set(options BROKER LIBRARIES TIMEOUT 2400 PATH tests/packaging tools ENVIRONMENT "QUEEN_BENCH=$<TARGET_FILE:queen-bench>")
queen_python_test(previous_programs previous_programs_test LABELS sdk ${options})
queen_python_test(previous_programs_slow --slow previous_programs_test LABELS slow ${options})
set_tests_properties(previous_programs previous_programs_slow PROPERTIES FIXTURES_REQUIRED clients_build COST 600)
