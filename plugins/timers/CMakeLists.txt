queen_shipped_plugin(timers ARCHIVE SOURCES cadence.cpp report.cpp sweeper.cpp)
target_include_directories(timers_class PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
