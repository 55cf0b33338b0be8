queen_test(package_history_test LABELS http SOURCES package_history_test.cpp DEPENDS queen_test_support)
target_compile_definitions(package_history_test PRIVATE
  QUEEN_BUILD_DIR="${CMAKE_BINARY_DIR}" QUEEN_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
add_dependencies(package_history_test queend queenctl hotlist fairshare timers sqlscan package-history)

# docs_test and tests/clients run these examples.
add_test(NAME examples.lint_workers COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/lint-workers")
set_tests_properties(examples.lint_workers PROPERTIES LABELS sdk TIMEOUT 300)

add_test(NAME examples.django COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run-django")
set_tests_properties(examples.django PROPERTIES LABELS slow TIMEOUT 300 ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>")

add_test(NAME examples.testing COMMAND /usr/bin/python3 -B -m unittest -v testing_example
  WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
set_tests_properties(examples.testing PROPERTIES LABELS sdk TIMEOUT 600 FIXTURES_REQUIRED clients_build
  ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>;QUEEN_CLIENTS_WORK=${PROJECT_BINARY_DIR}/tests/clients/work")
