# The client libraries: their linters, and the same scenarios for both against a real broker.

# queen_clients_test(NAME LABEL COST [STEP ARGUMENT...]): a step of `run`, by default the one called NAME.
# ctest starts the tests with the highest cost first.
function(queen_clients_test name label cost)
  set(arguments ${ARGN})
  if(NOT arguments)
    set(arguments ${name})
  endif()
  add_test(NAME clients.${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" "${CMAKE_CURRENT_BINARY_DIR}/work" ${arguments})
  set_tests_properties(clients.${name} PROPERTIES
    LABELS ${label} COST ${cost} SKIP_RETURN_CODE 77 TIMEOUT 1500 ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>")
  if(NOT name MATCHES "^(build|python_(library|oldest|latest|tracing|lint))")
    set_tests_properties(clients.${name} PROPERTIES FIXTURES_REQUIRED clients_build)
  endif()
endfunction()

queen_clients_test(build sdk 700)
set_tests_properties(clients.build PROPERTIES FIXTURES_SETUP clients_build)

foreach(language IN ITEMS python typescript)
  queen_clients_test(${language}_lint sdk 100)
  queen_clients_test(${language}_library sdk 600)
  foreach(step IN ITEMS ${language} ${language}_features ${language}_workers ${language}_streams ${language}_steps
      ${language}_workflows ${language}_absence)
    queen_clients_test(${step} sdk 600)
    queen_clients_test(${step}_slow slow 900 ${step} --slow)
  endforeach()
  queen_clients_test(${language}_entities sdk 300)
  set_property(TEST clients.${language}_features_slow APPEND PROPERTY FIXTURES_REQUIRED previous_broker)
endforeach()

queen_clients_test(python_tracing sdk 100)
queen_clients_test(python_library_slow slow 600 python_library --slow)
queen_clients_test(handlers sdk 100)
queen_clients_test(handlers_slow slow 100 handlers --slow)
queen_clients_test(deployed sdk 600)
queen_clients_test(deployed_slow slow 600 deployed --slow)
queen_clients_test(python_oldest slow 600)
queen_clients_test(python_latest slow 600)
queen_clients_test(typescript_stack slow 600)
queen_clients_test(packages slow 600)
queen_share_mypy_cache(clients.python_lint)
queen_quick(clients.python clients.typescript)
