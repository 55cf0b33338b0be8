queen_library(simulator
  SOURCES isolation.cpp loading.cpp queue_rules.cpp simulated_broker.cpp simulated_queue.cpp simulation.cpp
  DEPENDS queen::pluginhost)
target_include_directories(queen_simulator
  PUBLIC "${PROJECT_SOURCE_DIR}/compare" PRIVATE "${PROJECT_SOURCE_DIR}/sdk/conformance")
target_compile_definitions(queen_simulator PRIVATE QUEEN_STANDALONE_CHECKS)
