# The examples in packaging/, run by the programs that they configure, on the loopback interface.
queen_test(proxy_test WHOLE PATHS LABELS cluster
  SOURCES example_file.cpp proxy_test.cpp ../support/tokens.cpp
  DEPENDS queen_deployment_support OpenSSL::Crypto)
add_dependencies(proxy_test queend shipped_plugins)
add_test(NAME proxy_test.longest_wait
  COMMAND proxy_test --gtest_also_run_disabled_tests --gtest_filter=*DISABLED*)
set_tests_properties(proxy_test.longest_wait PROPERTIES LABELS slow TIMEOUT 600)
queen_label_program(proxy_test slow)

queen_test(container_test WHOLE PATHS LABELS crash
  SOURCES container_test.cpp
  DEPENDS queen_deployment_support)
add_dependencies(container_test queend queenctl shipped_plugins)

queen_test(patroni_test WHOLE PATHS LABELS slow TIMEOUT 1200
  SOURCES example_file.cpp patroni_test.cpp
    "${PROJECT_SOURCE_DIR}/bench/chaos/background_traffic.cpp" "${PROJECT_SOURCE_DIR}/bench/pause.cpp"
  DEPENDS queen_deployment_support queen_load)
add_dependencies(patroni_test queend shipped_plugins)

if(NOT QUEEN_SANITIZE)
  add_test(NAME container_image
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/image_test.sh" "${PROJECT_SOURCE_DIR}" "${CMAKE_BINARY_DIR}")
  set_tests_properties(container_image PROPERTIES LABELS slow TIMEOUT 1800 SKIP_RETURN_CODE 77)
endif()
