queen_shipped_plugin(sqlscan ARCHIVE SOURCES sqlscan.cpp DEPENDS queen::shared)
