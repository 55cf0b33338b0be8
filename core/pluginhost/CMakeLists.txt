queen_library(pluginhost
  SOURCES
    candidate_adapter.cpp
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
set_source_files_properties(stamp.cpp PROPERTIES COMPILE_DEFINITIONS "QUEEN_VERSION=\"${PROJECT_VERSION}\"")
