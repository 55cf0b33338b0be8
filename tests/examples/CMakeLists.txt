queen_test(package_history_test LABELS http SOURCES package_history_test.cpp DEPENDS queen_test_support)
add_dependencies(package_history_test queend queenctl hotlist fairshare timers sqlscan package-history)

# docs_test and tests/clients run these examples.
add_test(NAME examples.lint_workers COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/lint-workers")
set_tests_properties(examples.lint_workers PROPERTIES LABELS sdk TIMEOUT 300)
queen_share_mypy_cache(examples.lint_workers)

queen_python_test(examples.django django_example BROKER LIBRARIES LABELS slow PATH tests/clients)

queen_python_test(examples.testing testing_example BROKER LIBRARIES LABELS sdk TIMEOUT 600)
set_tests_properties(examples.testing PROPERTIES FIXTURES_REQUIRED clients_build)
