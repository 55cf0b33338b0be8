# libFuzzer targets, which tests/fuzz/run fuzzes. The asan build links each one and runs it on its
# examples. Other builds only compile them.
add_library(fuzz_entry OBJECT entry.cpp)
target_include_directories(fuzz_entry PUBLIC "${PROJECT_SOURCE_DIR}/core" "${PROJECT_SOURCE_DIR}/plugins")
target_link_libraries(fuzz_entry PUBLIC queen::base queen::plugin_api)

# queen_fuzz(<name> <library of the parser>)
function(queen_fuzz name library)
  if(QUEEN_SANITIZE MATCHES "address" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    add_executable(${name} ${name}.cpp)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_test(NAME ${name}.examples COMMAND ${name} "${CMAKE_CURRENT_SOURCE_DIR}/${name}.cpp") # any file is a valid input
    set_tests_properties(${name}.examples PROPERTIES LABELS unit)
    queen_label_program(${name} unit)
  else()
    add_library(${name} OBJECT ${name}.cpp)
  endif()
  target_link_libraries(${name} PRIVATE fuzz_entry queen_warnings ${library})
endfunction()

queen_fuzz(frames_fuzz queen::model)
queen_fuzz(http_fuzz queen::http_front)
queen_fuzz(isolation_fuzz queen::pluginhost)
queen_fuzz(mesh_fuzz mesh_class)
queen_fuzz(spool_fuzz queen::spool)
queen_fuzz(sqs_form_fuzz queen::sqs_protocol)
queen_fuzz(sqs_handle_fuzz queen::sqs_protocol)
queen_fuzz(sqs_signature_fuzz queen::sqs_protocol)
queen_fuzz(stamp_fuzz queen::pluginhost)
