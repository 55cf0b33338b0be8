queen_shipped_plugin(sticky SOURCES sticky.cpp)
