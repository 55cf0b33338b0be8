queen_library(spool
  SOURCES files.cpp record.cpp
  DEPENDS queen::model
  PRIVATE_DEPENDS PkgConfig::xxhash)
