queen_shipped_plugin(hotlist ARCHIVE
  SOURCES agenda.cpp figures.cpp floor.cpp hotlist.cpp impl.cpp interner.cpp queue_map.cpp report.cpp ring.cpp
    sub_ring.cpp
  DEPENDS queen::shared)
target_include_directories(hotlist_class PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
