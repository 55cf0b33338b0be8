queen_shipped_plugin(sqlscan SOURCES sqlscan.cpp)
