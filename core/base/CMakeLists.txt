queen_library(base
  SOURCES assert.cpp async_mutex.cpp await.cpp text/base64.cpp burst_workers.cpp clock.cpp estimate.cpp json/json.cpp
    json/json_document.cpp json/json_writer.cpp permits.cpp repeat.cpp resource_limits.cpp response_budget.cpp result.cpp
    task.cpp text/text.cpp text/text_input.cpp text/text_time.cpp ticker.cpp
  DEPENDS queen::plugin_api tl::expected Threads::Threads
  PRIVATE_DEPENDS OpenSSL::Crypto Poco::Foundation Boost::headers)
