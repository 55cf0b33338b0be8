queen_library(spool
  SOURCES encrypted_queues.cpp files.cpp record.cpp replay.cpp spool.cpp
  DEPENDS queen::broker queen::model
  PRIVATE_DEPENDS PkgConfig::xxhash)
