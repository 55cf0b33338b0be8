queen_test_objects(queen_source_tree SOURCES pattern.cpp tree.cpp DEPENDS Poco::Foundation)
if(QUEEN_SANITIZE)
  add_executable(sanitizer_fault fixtures/sanitizer_fault.cxx)
  queen_label_program(sanitizer_fault unit)
  add_test(NAME project.a_report_of_a_child_fails_the_run
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/report_sanitizers_test.sh" "${PROJECT_SOURCE_DIR}/tools/report-sanitizers"
            $<TARGET_FILE:sanitizer_fault>)
  set_tests_properties(project.a_report_of_a_child_fails_the_run PROPERTIES LABELS unit)
  return() # the rest checks files and scripts, and does not run the product
endif()

queen_test(project_test LABELS project
  SOURCES checks.cpp checks_test.cpp project_test.cpp
  DEPENDS queen_source_tree)

# Formatting and lint, each with a proof that it can fail.
add_test(NAME project.tree_is_formatted COMMAND "${PROJECT_SOURCE_DIR}/tools/format" --check)
add_test(NAME project.format_sees_a_fault
  COMMAND "${PROJECT_SOURCE_DIR}/tools/format" --check "${CMAKE_CURRENT_SOURCE_DIR}/fixtures/badly_formatted.cxx")
set_tests_properties(project.format_sees_a_fault PROPERTIES PASS_REGULAR_EXPRESSION "clang-format-violations")
add_test(NAME project.tidy_sees_a_fault
  COMMAND clang-tidy-22 --quiet "--config-file=${PROJECT_SOURCE_DIR}/.clang-tidy"
          "${CMAKE_CURRENT_SOURCE_DIR}/fixtures/use_after_move.cxx" -- -std=c++23)
set_tests_properties(project.tidy_sees_a_fault PROPERTIES
  PASS_REGULAR_EXPRESSION "error: 'buffer' used after it was moved.*bugprone-use-after-move")
add_test(NAME project.scripts_install_what_is_missing
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/scripts_test.sh" "${PROJECT_SOURCE_DIR}")
# What ./run builds has to be there without the tests.
add_test(NAME project.run_knows_its_targets
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run_targets_test.sh" "${PROJECT_SOURCE_DIR}" "${CMAKE_CURRENT_BINARY_DIR}/without_tests")
add_test(NAME project.option_tables_are_current COMMAND "${PROJECT_SOURCE_DIR}/tools/update-options" --check)
set_tests_properties(project.tree_is_formatted project.format_sees_a_fault project.tidy_sees_a_fault project.option_tables_are_current
  project.scripts_install_what_is_missing project.run_knows_its_targets PROPERTIES LABELS project)

add_test(NAME project.broken_copies_follow_the_code COMMAND "${CMAKE_COMMAND}" -P "${QUEEN_BROKEN_COPY_CHECKS}")
set_tests_properties(project.broken_copies_follow_the_code PROPERTIES LABELS project)

add_test(NAME project.python_types
  COMMAND /usr/bin/python3 -m mypy --config-file tests/project/mypy.ini --cache-dir "${CMAKE_CURRENT_BINARY_DIR}/mypy"
          .ci/first-failures tools tools/check-skips tools/lint tools/update-options tools/update-reference tools/version tests/docs/generated_test.py
          tests/support tests/project/lint_test.py tools/reference/python
          tests/project/stale_test.py tests/docs/site_test.py
          tests/clients/harness/forking.py tests/clients/harness/fork_server.py
  WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
set_tests_properties(project.python_types PROPERTIES LABELS project TIMEOUT 300)
foreach(name IN ITEMS check_release first_start library_layers lint skips sql_layers sql_locks stale version)
  queen_python_test(project.${name} ${name}_test LABELS project)
endforeach()
queen_python_test(project.labels labels_test LABELS project ENVIRONMENT "QUEEN_BUILD_DIR=${PROJECT_BINARY_DIR}")

if(EXISTS "${PROJECT_SOURCE_DIR}/.git") # git lists the files
  add_test(NAME project.lint_finds_nothing COMMAND "${PROJECT_SOURCE_DIR}/tools/lint" --skip-typed
    WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
  set_tests_properties(project.lint_finds_nothing PROPERTIES LABELS project TIMEOUT 300)
endif()

# CI compiles and lints whole units, in which a file can rely on the #include of another.
add_test(NAME project.tidy_finds_nothing COMMAND "${PROJECT_SOURCE_DIR}/tools/tidy")
add_test(NAME project.each_file_compiles
  COMMAND bash -c [[source "$0" && configure dev ON && build dev -k 0 all]] "${PROJECT_SOURCE_DIR}/tools/lib.sh")
set_tests_properties(project.tidy_finds_nothing project.each_file_compiles PROPERTIES
  LABELS slow RUN_SERIAL ON TIMEOUT 3600)
