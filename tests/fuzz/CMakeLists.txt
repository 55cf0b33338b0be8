# libFuzzer targets, built and run by tests/fuzz/run. Other builds only compile the targets' own
# files, which keeps them in step with the parsers.
add_library(fuzz_entry OBJECT entry.cpp)
target_include_directories(fuzz_entry PUBLIC "${PROJECT_SOURCE_DIR}/core" "${PROJECT_SOURCE_DIR}/plugins")
target_link_libraries(fuzz_entry PUBLIC queen::plugin_api tl::expected)

# SOURCES lists the parser's files, because instrumenting whole libraries takes minutes.
function(queen_fuzz name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS" ${ARGN})
  if(QUEEN_SANITIZE MATCHES "fuzzer")
    list(APPEND ARG_SOURCES core/base/assert.cpp)
    list(TRANSFORM ARG_SOURCES PREPEND "${PROJECT_SOURCE_DIR}/")
    add_executable(${name} ${name}.cpp ${ARG_SOURCES})
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_libraries(${name} PRIVATE fuzz_entry ${ARG_DEPENDS})
  else()
    add_library(${name} OBJECT ${name}.cpp)
    target_link_libraries(${name} PRIVATE fuzz_entry queen_warnings)
  endif()
endfunction()

queen_fuzz(frames_fuzz SOURCES core/model/frame.cpp core/model/segment.cpp DEPENDS PkgConfig::zstd)
queen_fuzz(http_fuzz
  SOURCES core/base/clock.cpp core/base/json/json_writer.cpp core/base/text/text.cpp core/http/server/chunked.cpp
          core/http/server/codec.cpp core/http/server/gate.cpp core/http/server/reader.cpp
  DEPENDS Poco::Net)
queen_fuzz(mesh_fuzz SOURCES plugins/mesh/wire.cpp plugins/shared/hint_json.cpp)
queen_fuzz(spool_fuzz SOURCES core/model/frame.cpp core/spool/record.cpp DEPENDS PkgConfig::xxhash)
set(sqs_sources core/base/text/base64.cpp core/base/json/json.cpp core/base/json/json_document.cpp core/base/json/json_writer.cpp
  core/base/text/text.cpp core/base/text/text_time.cpp core/sqs/protocol/characters.cpp core/sqs/protocol/digest.cpp
  core/sqs/protocol/error.cpp core/sqs/protocol/json_protocol.cpp core/sqs/protocol/query_protocol.cpp core/sqs/protocol/value.cpp)
queen_fuzz(sqs_form_fuzz SOURCES ${sqs_sources} core/sqs/message.cpp DEPENDS OpenSSL::Crypto)
queen_fuzz(sqs_handle_fuzz SOURCES ${sqs_sources} core/sqs/receipt_handle.cpp DEPENDS OpenSSL::Crypto)
queen_fuzz(sqs_signature_fuzz
  SOURCES ${sqs_sources} core/http/server/gate.cpp core/http/server/message.cpp core/sqs/protocol/signature.cpp
  DEPENDS OpenSSL::Crypto)
queen_fuzz(stamp_fuzz SOURCES core/pluginhost/stamp.cpp)
target_compile_definitions(stamp_fuzz PRIVATE QUEEN_VERSION="${PROJECT_VERSION}")
target_compile_options(mesh_fuzz PRIVATE
  $<$<CXX_COMPILER_ID:Clang>:-fsanitize-ignorelist=${CMAKE_CURRENT_SOURCE_DIR}/sanitizer_ignorelist.txt>)
