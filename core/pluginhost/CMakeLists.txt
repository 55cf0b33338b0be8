queen_library(pluginhost
  SOURCES
    candidate_adapter.cpp
    candidate_instance.cpp
    crash_report.cpp
    guard.cpp
    instance.cpp
    library.cpp
    mesh_adapter.cpp
    options.cpp
    plugin_check.cpp
    plugin_host.cpp
    stamp.cpp
    tick_driver.cpp
    timers_adapter.cpp
  DEPENDS queen::model queen::settings queen::plugin_api
  PRIVATE_DEPENDS Boost::filesystem Boost::system ${CMAKE_DL_LIBS})
target_compile_definitions(queen_pluginhost PRIVATE QUEEN_VERSION="${PROJECT_VERSION}")
