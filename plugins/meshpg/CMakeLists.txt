queen_shipped_plugin(meshpg ARCHIVE
  SOURCES channel.cpp meshpg.cpp options.cpp outbox.cpp pooler_check.cpp session.cpp
  DEPENDS queen::shared PostgreSQL::PostgreSQL Threads::Threads)
