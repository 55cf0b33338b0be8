queen_shipped_plugin(limits SOURCES limits.cpp)
