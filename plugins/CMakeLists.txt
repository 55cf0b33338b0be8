# Our plugins are built exactly as a vendor builds one: queen_add_plugin and queen::plugin_api only.

# queen_shipped_plugin(<name> [ARCHIVE] SOURCES ... DEPENDS ...)
# Builds <name>.so from plugin.cpp and the sources. The plugin exports none of its classes, so ARCHIVE
# puts the sources into <name>_class, which tests link. That makes two units, each of which compiles
# the SDK's headers, so it does not suit a plugin that consists mostly of the ranked scheduler.
add_custom_target(shipped_plugins)
function(queen_shipped_plugin name)
  cmake_parse_arguments(ARG "ARCHIVE" "" "SOURCES;DEPENDS" ${ARGN})
  queen_add_plugin(${name} plugin.cpp)
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS} queen_warnings)
  if(ARG_ARCHIVE)
    add_library(${name}_class STATIC ${ARG_SOURCES})
    target_link_libraries(${name}_class PUBLIC queen::plugin_api ${ARG_DEPENDS} PRIVATE queen_warnings)
    target_link_libraries(${name} PRIVATE ${name}_class)
  else()
    target_sources(${name} PRIVATE ${ARG_SOURCES})
  endif()
  add_dependencies(shipped_plugins ${name})
  install(TARGETS ${name} LIBRARY DESTINATION lib/queen/plugins)
endfunction()

add_subdirectory(hotlist)
add_subdirectory(sqlscan)
add_subdirectory(fairshare)
add_subdirectory(ranked)
add_subdirectory(limits)
add_subdirectory(sticky)
add_subdirectory(script)
add_subdirectory(shared)
add_subdirectory(mesh)
add_subdirectory(meshpg)
add_subdirectory(timers)
