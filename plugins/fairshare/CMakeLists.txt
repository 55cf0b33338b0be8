queen_shipped_plugin(fairshare SOURCES fairshare.cpp)
