queen_shipped_plugin(ranked SOURCES ranked.cpp)
