# queen_released_tests(<version> <step>...): see README.md.
function(queen_released_tests version)
  foreach(step IN ITEMS build ${ARGN})
    set(fixture FIXTURES_REQUIRED)
    if(step STREQUAL "build")
      set(fixture FIXTURES_SETUP)
    endif()
    add_test(NAME released.${version}.${step}
      COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" "${CMAKE_CURRENT_BINARY_DIR}" ${version} ${step})
    set_tests_properties(released.${version}.${step} PROPERTIES
      LABELS slow ${fixture} released_${version} SKIP_RETURN_CODE 77 TIMEOUT 1800
      ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>;QUEEN_BENCH=$<TARGET_FILE:queen-bench>")
  endforeach()
endfunction()

set(steps python python_library python_latest python_tracing typescript typescript_library typescript_stack
  packages django strategies)
queen_released_tests(0.1.0 ${steps})
list(APPEND steps python_steps python_workflows typescript_steps typescript_workflows)
queen_released_tests(0.2.0 ${steps})
queen_released_tests(0.3.0 ${steps})
list(APPEND steps python_features python_streams python_oldest typescript_features typescript_streams handlers deployed)
queen_released_tests(0.4.0 ${steps})
queen_released_tests(0.5.0 ${steps})
list(APPEND steps python_workers python_entities typescript_workers typescript_entities)
queen_released_tests(0.6.0 ${steps})

# queen_types_test(<name> <label> <class of types_test.py>). clients.build installs the TypeScript compiler.
function(queen_types_test name label class)
  add_test(NAME released.${name} COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/types_test.py" ${class})
  set_tests_properties(released.${name} PROPERTIES
    LABELS ${label} FIXTURES_REQUIRED clients_build SKIP_RETURN_CODE 77 TIMEOUT 900
    ENVIRONMENT "QUEEN_CLIENTS_WORK=${PROJECT_BINARY_DIR}/tests/clients/work")
endfunction()

queen_types_test(types sdk CurrentLibraries)
queen_types_test(consumers slow ReleasedLibraries)
