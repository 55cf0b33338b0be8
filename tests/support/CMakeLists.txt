# What several test programs share.
add_library(queen_test_paths STATIC paths.cpp)
target_include_directories(queen_test_paths PUBLIC "${PROJECT_SOURCE_DIR}/tests")
target_compile_definitions(queen_test_paths PRIVATE
  QUEEN_SOURCE_DIR="${PROJECT_SOURCE_DIR}" QUEEN_BUILD_DIR="${CMAKE_BINARY_DIR}")
target_link_libraries(queen_test_paths PRIVATE queen_warnings)

add_library(queen_test_main STATIC main.cpp)
target_link_libraries(queen_test_main PUBLIC queen_test_paths GTest::gmock PRIVATE queen_warnings)

add_library(queen_test_support STATIC exposition.cpp manual_database.cpp postgres.cpp sql_files.cpp)
target_link_libraries(queen_test_support PUBLIC queen_harness queen_test_paths PRIVATE queen_warnings)
queen_optimize_less(queen_test_support)

add_library(queen_test_tokens STATIC tokens.cpp)
target_include_directories(queen_test_tokens PUBLIC "${PROJECT_SOURCE_DIR}/tests")
target_link_libraries(queen_test_tokens PUBLIC queen::base OpenSSL::Crypto PRIVATE queen_warnings)
queen_optimize_less(queen_test_tokens)

queen_test(support_test LABELS unit
  SOURCES free_port_test.cpp http_client_test.cpp
  DEPENDS queen_test_support)
