# The web console and the routes behind it, tested from Node against a real broker.
foreach(step packages source format api pages layout experiment jobs tasks steps log history durations entities axis search conditions overview words direction incidents controls guards usability security million manual)
  add_test(NAME console.${step} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" "${CMAKE_CURRENT_BINARY_DIR}/work" ${step})
  if(step STREQUAL "packages")
    set(fixture FIXTURES_SETUP)
  else()
    set(fixture FIXTURES_REQUIRED)
  endif()
  set_tests_properties(console.${step} PROPERTIES LABELS console ${fixture} console_packages TIMEOUT 300
    ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>")
endforeach()
set_property(TEST console.incidents APPEND PROPERTY FIXTURES_REQUIRED clients_build)
set_property(TEST console.incidents APPEND PROPERTY ENVIRONMENT
  "QUEENCTL=$<TARGET_FILE:queenctl>" "QUEEN_CLIENTS_WORK=${PROJECT_BINARY_DIR}/tests/clients/work")
add_test(NAME console.search.slow COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" "${CMAKE_CURRENT_BINARY_DIR}/work" search)
set_tests_properties(console.search.slow PROPERTIES FIXTURES_REQUIRED console_packages
  ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>;JOBS=100000")
set_tests_properties(console.search.slow console.incidents console.million console.manual PROPERTIES LABELS slow TIMEOUT 600)
queen_label_program(queend console)
queen_label_program(queenctl console)
