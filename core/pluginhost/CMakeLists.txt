queen_library(pluginhost
  SOURCES
    candidate_adapter.cpp
    candidate_instance.cpp
    content.cpp
    crash_report.cpp
    guard.cpp
    instance.cpp
    isolation/channel.cpp
    isolation/child.cpp
    isolation/child_calls.cpp
    isolation/child_host.cpp
    isolation/inspection.cpp
    isolation/isolated_source.cpp
    isolation/output_log.cpp
    isolation/process.cpp
    isolation/replies.cpp
    isolation/supervisor.cpp
    isolation/wire.cpp
    library.cpp
    mesh_adapter.cpp
    options.cpp
    plugin_call.cpp
    plugin_check.cpp
    plugin_host.cpp
    stamp.cpp
    tick_driver.cpp
    timers_adapter.cpp
    watchdog.cpp
  DEPENDS queen::model queen::settings queen::plugin_api
  PRIVATE_DEPENDS Boost::filesystem Boost::system ${CMAKE_DL_LIBS})
# The sources that run inside the broker by default. The plugin `script` runs its users' code.
set(trusted_sources hotlist sqlscan ranked fairshare limits sticky)
list(TRANSFORM trusted_sources REPLACE ".+" [["queen.\0"]])
list(JOIN trusted_sources "," trusted_sources)
target_compile_definitions(queen_pluginhost PRIVATE
  QUEEN_VERSION="${PROJECT_VERSION}" "QUEEN_TRUSTED_SOURCES=${trusted_sources}")
