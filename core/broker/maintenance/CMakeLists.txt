# What one broker at a time does for all; no part of the pop path.
queen_library(broker_maintenance
  SOURCES lease_purge.cpp retention.cpp scheduler.cpp
  DEPENDS queen::base queen::ports)
