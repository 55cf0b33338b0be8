# prometheus-cpp is known to page.cpp alone.
queen_library(metrics
  SOURCES activity.cpp delivery_log.cpp families.cpp page.cpp plugin_metrics.cpp process.cpp
    queue_table.cpp rates.cpp task_table.cpp time_histogram.cpp traffic.cpp
  DEPENDS queen::base queen::plugin_api
  PRIVATE_DEPENDS PkgConfig::prometheus)
