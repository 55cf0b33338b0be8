queen_library(base
  SOURCES assert.cpp async_mutex.cpp await.cpp base64.cpp burst_workers.cpp clock.cpp estimate.cpp json.cpp
    json_document.cpp json_writer.cpp permits.cpp repeat.cpp resource_limits.cpp response_budget.cpp task.cpp
    text.cpp text_input.cpp text_time.cpp ticker.cpp
  DEPENDS queen::plugin_api tl::expected Threads::Threads
  PRIVATE_DEPENDS OpenSSL::Crypto Poco::Foundation Boost::headers)
