queen_library(base
  SOURCES assert.cpp async_mutex.cpp await.cpp text/base64.cpp burst_workers.cpp clock.cpp estimate.cpp json/json.cpp
    json/json_document.cpp json/json_writer.cpp permits.cpp repeat.cpp resource_limits.cpp response_budget.cpp result.cpp
    task.cpp text/formatted.cpp text/text.cpp text/text_input.cpp text/text_time.cpp ticker.cpp
  DEPENDS queen::plugin_api Threads::Threads
  PRIVATE_DEPENDS OpenSSL::Crypto Poco::Foundation Boost::headers)

# RapidJSON 1.1.0 has an invalid template that nothing uses, so the compiler must not check it.
set(skip_unused_templates $<$<CXX_COMPILER_ID:GNU>:-Wno-template-body>
  "$<$<CXX_COMPILER_ID:Clang>:-fdelayed-template-parsing;-Wno-delayed-template-parsing-in-cxx20>")
set_source_files_properties(json/json_document.cpp PROPERTIES
  COMPILE_OPTIONS "${skip_unused_templates}" SKIP_PRECOMPILE_HEADERS ON)
