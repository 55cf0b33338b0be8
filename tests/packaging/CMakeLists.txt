# The examples in packaging/, run by the programs that they configure, on the loopback interface.
queen_suite(proxy_test PROGRAM cluster_test LABELS cluster SOURCES example_file.cpp proxy_test.cpp)
queen_suite(proxy_test.longest_wait PROGRAM cluster_test LABELS slow TIMEOUT 600 SOURCES proxy_test.cpp
  ARGUMENTS --gtest_also_run_disabled_tests --gtest_filter=*DISABLED*)
queen_suite(container_test PROGRAM cluster_test FIRST_START LABELS crash SOURCES container_test.cpp)
queen_suite(patroni_test PROGRAM cluster_test LABELS slow TIMEOUT 1200
  SOURCES patroni_test.cpp "${PROJECT_SOURCE_DIR}/bench/chaos/background_traffic.cpp")
target_link_libraries(cluster_test PRIVATE queen_replay)
queen_unit(cluster_test deployments packaging background_traffic.cpp)

# These use the brokers and AWS clients of tests/sqs/support.py, which needs Debian's Python.
foreach(name IN ITEMS proxy_settings shards)
  add_test(NAME packaging.${name} COMMAND /usr/bin/python3 -B -W ignore::ResourceWarning -m unittest -v ${name}_test
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(packaging.${name} PROPERTIES LABELS cluster TIMEOUT 600 ENVIRONMENT
    "QUEEND=$<TARGET_FILE:queend>;QUEENCTL=$<TARGET_FILE:queenctl>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/sqs")
endforeach()
set_tests_properties(packaging.shards PROPERTIES LABELS slow)

# It limits the time of an enqueue, so it runs alone. Its first run also builds the previous release.
add_test(NAME packaging.procedures COMMAND /usr/bin/python3 -B -W ignore::ResourceWarning -m unittest -v procedures_test
  WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
set_tests_properties(packaging.procedures PROPERTIES LABELS slow RUN_SERIAL ON TIMEOUT 2400 FIXTURES_REQUIRED clients_build ENVIRONMENT
  "QUEEN_CLIENTS_WORK=${PROJECT_BINARY_DIR}/tests/clients/work;QUEEND=$<TARGET_FILE:queend>;QUEENCTL=$<TARGET_FILE:queenctl>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/sqs:${PROJECT_SOURCE_DIR}/clients/python/src")

if(NOT QUEEN_SANITIZE)
  add_test(NAME packaging.release COMMAND /usr/bin/python3 -B -W ignore::ResourceWarning -m unittest -v release_test
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(packaging.release PROPERTIES LABELS slow TIMEOUT 900 ENVIRONMENT
    "QUEEND=$<TARGET_FILE:queend>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/sqs")

  add_test(NAME container_image
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/image_test.sh" "${PROJECT_SOURCE_DIR}" "${CMAKE_CURRENT_BINARY_DIR}/compose")
  set_tests_properties(container_image PROPERTIES LABELS slow RUN_SERIAL ON TIMEOUT 3600 SKIP_RETURN_CODE 77)
endif()
