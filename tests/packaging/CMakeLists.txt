# The examples in packaging/, run by the programs that they configure, on the loopback interface.
queen_suite(proxy_test PROGRAM cluster_test LABELS cluster SOURCES example_file.cpp proxy_test.cpp
  SLOW *.TheLongestWait* TIMEOUT 600)
queen_suite(container_test PROGRAM cluster_test FIRST_START LABELS crash SOURCES container_test.cpp)
queen_suite(patroni_test PROGRAM cluster_test LABELS slow TIMEOUT 1200
  SOURCES patroni_test.cpp "${PROJECT_SOURCE_DIR}/bench/chaos/background_traffic.cpp")
target_link_libraries(cluster_test PRIVATE queen_load)
queen_unit(cluster_test deployments packaging background_traffic.cpp)

queen_python_test(packaging.proxy_settings proxy_settings_test BROKER LABELS cluster TIMEOUT 600)
queen_python_test(packaging.shards shards_test BROKER LABELS slow TIMEOUT 600)

# The build has a time limit of its own, because it can take longer than the tests that need it.
add_test(NAME packaging.previous_broker COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/previous.py")
set_tests_properties(packaging.previous_broker PROPERTIES
  LABELS slow FIXTURES_SETUP previous_broker TIMEOUT 3600 ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>")

# It limits the time of an enqueue, so it runs alone.
queen_python_test(packaging.procedures procedures_test BROKER LIBRARIES LABELS slow TIMEOUT 2400)
set_tests_properties(packaging.procedures PROPERTIES RUN_SERIAL ON FIXTURES_REQUIRED "clients_build;previous_broker")

if(NOT QUEEN_SANITIZE)
  queen_python_test(packaging.release release_test BROKER LABELS slow TIMEOUT 900)

  add_test(NAME container_image
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/image_test.sh" "${PROJECT_SOURCE_DIR}" "${CMAKE_CURRENT_BINARY_DIR}/compose")
  set_tests_properties(container_image PROPERTIES LABELS slow RUN_SERIAL ON TIMEOUT 3600 SKIP_RETURN_CODE 77)
endif()
