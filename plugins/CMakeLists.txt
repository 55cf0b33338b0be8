# Our plugins are built exactly as a vendor builds one: queen_add_plugin and queen::plugin_api only.

# queen_shipped_plugin(<name> SOURCES ... DEPENDS ...)
# Builds <name>.so from plugin.cpp and the archive <name>_class. Tests link the archive, because the
# plugin exports none of its classes.
add_custom_target(shipped_plugins)
function(queen_shipped_plugin name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS" ${ARGN})
  add_library(${name}_class STATIC ${ARG_SOURCES})
  target_link_libraries(${name}_class PUBLIC queen::plugin_api ${ARG_DEPENDS} PRIVATE queen_warnings)
  queen_add_plugin(${name} plugin.cpp)
  target_link_libraries(${name} PRIVATE ${name}_class queen_warnings)
  add_dependencies(shipped_plugins ${name})
  install(TARGETS ${name} LIBRARY DESTINATION lib/queen/plugins)
endfunction()

add_subdirectory(hotlist)
add_subdirectory(sqlscan)
add_subdirectory(fairshare)
add_subdirectory(ranked)
add_subdirectory(limits)
add_subdirectory(sticky)
add_subdirectory(shared)
add_subdirectory(mesh)
add_subdirectory(meshpg)
add_subdirectory(timers)
